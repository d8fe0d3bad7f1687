package explain

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func podList(pods ...corev1.Pod) *corev1.PodList {
	return &corev1.PodList{TypeMeta: metav1.TypeMeta{Kind: "PodList"}, Items: pods}
}

func TestExplainAcceptsACacheThatOvertakesTheResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := webApp("web", ready)
		newer := app.DeepCopy()
		newer.ResourceVersion = "6"
		var f *fixture
		updateCache := func() any {
			if err := f.informer.GetIndexer().Update(newer); err != nil {
				t.Error(err)
			}
			return app
		}
		f = start(t, setup{cached: []any{app}, live: map[string]any{webPath: updateCache}})

		checkDiagnosis(t, f.explainWeb(t), diagnosis{
			Verdict: converged,
			Stage:   atStatus,
			Why:     ready.Message,
			Do:      doNothing,
		})
	})
}

func TestExplainComparesTheCacheWithTheAPIServer(t *testing.T) {
	readyApp := webApp("web", ready)
	older, newer := readyApp.DeepCopy(), readyApp.DeepCopy()
	older.ResourceVersion, newer.ResourceVersion = "4", "6"
	stale := diagnosis{
		Verdict: broken, Stage: atCache,
		Why: "the cache is stale: it has missed the latest change",
		Do:  "A consistency check has started, and will cause a relist unless the change arrives. Ask again in two minutes.",
	}
	tests := []struct {
		name  string
		setup setup
		want  diagnosis
	}{
		{
			name:  "the same version",
			setup: setup{cached: []any{readyApp}, live: map[string]any{webPath: readyApp}},
			want:  diagnosis{Verdict: converged, Stage: atStatus, Why: ready.Message, Do: doNothing},
		},
		{
			name:  "etcd was restored",
			setup: setup{cached: []any{readyApp}, live: map[string]any{webPath: older}},
			want: diagnosis{
				Verdict: broken, Stage: atCache,
				Why: "the cache is stale: it has a version that the API server no longer has",
				Do:  "If etcd was restored, restart the API servers, and then this controller.",
			},
		},
		{
			name:  "the cache has missed an update",
			setup: setup{cached: []any{readyApp}, live: map[string]any{webPath: newer}},
			want:  stale,
		},
		{
			name:  "the cache has missed the creation",
			setup: setup{live: map[string]any{webPath: readyApp}},
			want:  stale,
		},
		{
			name:  "the cache has missed the deletion",
			setup: setup{cached: []any{readyApp}},
			want:  stale,
		},
		{
			name: "neither has the object",
			want: diagnosis{
				Verdict: unknown, Stage: atCache,
				Why: "there is no such object",
				Do:  "kubectl get webapps.platform.tejo.dev --all-namespaces",
			},
		},
		{
			name: "the label selector excludes the object",
			setup: setup{
				options: informer.Options{LabelSelector: "team=shop"},
				live:    map[string]any{webPath: readyApp},
			},
			want: diagnosis{
				Verdict: unknown, Stage: atCache,
				Why: "the object exists, but does not match this controller's selectors",
				Do:  `Compare the object with the label selector "team=shop" and the field selector "".`,
			},
		},
		{
			name: "the field selector excludes the object",
			setup: setup{
				options: informer.Options{FieldSelector: "metadata.name=api"},
				live:    map[string]any{webPath: readyApp},
			},
			want: diagnosis{
				Verdict: unknown, Stage: atCache,
				Why: "the object exists, but does not match this controller's selectors",
				Do:  `Compare the object with the label selector "" and the field selector "metadata.name=api".`,
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, test.setup)

				checkDiagnosis(t, f.explainWeb(t), test.want)

				synctest.Wait()
				checked := f.server.lists.Load() > 1
				if wantChecked := test.want.Verdict == broken; checked != wantChecked {
					t.Errorf("a consistency check has started: got %t, want %t", checked, wantChecked)
				}
			})
		})
	}
}

func TestExplainWaitsForAWatchThatIsOneSecondLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		updated := webApp("web", ready)
		updated.ResourceVersion = "6"
		f := start(t, setup{cached: []any{webApp("web", notReady)}, live: map[string]any{webPath: updated}})
		time.AfterFunc(time.Second, func() {
			if err := f.informer.GetIndexer().Update(updated); err != nil {
				t.Errorf("update the cache: %v", err)
			}
		})

		checkDiagnosis(t, f.explainWeb(t), diagnosis{
			Verdict: converged,
			Stage:   atStatus,
			Why:     ready.Message,
			Do:      doNothing,
		})
	})
}

func TestExplainGivesTheCommandThatFixesAnUndecodableObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := webApp("web")
		undecodable := map[string]any{
			"apiVersion": app.APIVersion, "kind": app.Kind, "metadata": app.ObjectMeta,
			"spec": map[string]any{"drainTimeout": "1d"},
		}
		f := start(t, setup{cached: []any{undecodable}, live: map[string]any{webPath: undecodable}})

		checkDiagnosis(t, f.explainWeb(t), diagnosis{
			Verdict: blocked, Stage: atCache,
			Why: `/spec/drainTimeout is "1d": time: unknown unit "d" in duration "1d"`,
			Do: "kubectl patch webapps.v1alpha1.platform.tejo.dev web --namespace=prod --type=json " +
				`-p '[{"op":"replace","path":"/spec/drainTimeout","value":"<value>"}]'`,
		})
	})
}

func TestExplainLooksForTheCauseInPods(t *testing.T) {
	rollingOut := []metav1.Condition{notReady, isTrue("Progressing")}
	tests := []struct {
		name       string
		conditions []metav1.Condition
		pods       *corev1.PodList
		want       diagnosis
	}{
		{
			name:       "a pod that is not ready does not matter to a Ready object",
			conditions: []metav1.Condition{ready},
			pods:       podList(pod("web-1", unschedulable)),
			want:       diagnosis{Verdict: converged, Stage: atStatus, Why: ready.Message, Do: doNothing},
		},
		{
			name:       "without pods, the status decides",
			conditions: rollingOut,
			pods:       podList(),
			want:       diagnosis{Verdict: progressing, Stage: atStatus, Why: notReady.Message, Do: doWait},
		},
		{
			name:       "a pod that time may help keeps the verdict of the status",
			conditions: rollingOut,
			pods:       podList(pod("web-1", runningUnready)),
			want: diagnosis{
				Verdict: progressing, Stage: atPods,
				Why: "not ready in phase Running (pod web-1).",
				Do:  "kubectl describe pod web-1 -n prod",
			},
		},
		{
			name:       "a container that has crashed blocks before the kubelet reports a back-off",
			conditions: rollingOut,
			pods: podList(pod("web-1", corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
				Name:  "app",
				State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "Error", ExitCode: 1}},
			}}})),
			want: diagnosis{
				Verdict: blocked, Stage: atPods,
				Why: "exits with code 1 (container app of pod web-1).",
				Do:  "kubectl logs web-1 -n prod -c app --previous",
			},
		},
		{
			name:       "a blocked pod outranks the status and the other pods",
			conditions: rollingOut,
			pods:       podList(pod("web-1", runningUnready), pod("web-2", unschedulable), pod("web-3", runningUnready)),
			want: diagnosis{
				Verdict: blocked, Stage: atPods,
				Why: "not scheduled: 0/3 nodes are available (pod web-2).",
				Do:  "kubectl describe pod web-2 -n prod",
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := webApp("web", test.conditions...)
				f := start(t, setup{cached: []any{app}, live: map[string]any{webPath: app, podsPath: test.pods}})

				checkDiagnosis(t, f.explainWeb(t), test.want)
			})
		})
	}
}

// fixedLock is a Lease whose holder never changes. This process is self_1.
type fixedLock struct {
	resourcelock.Interface
	holder string
}

func (l fixedLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	if l.holder == "" {
		return nil, nil, errors.New("the Lease cannot be read")
	}
	return &resourcelock.LeaderElectionRecord{HolderIdentity: l.holder, LeaseDurationSeconds: 3600}, []byte(l.holder), nil
}

func (fixedLock) Update(context.Context, resourcelock.LeaderElectionRecord) error { return nil }

// startElector returns an elector that has observed the holder of its Lease. It must be called in a synctest bubble.
func startElector(t *testing.T, holder string) *leaderelection.LeaderElector {
	t.Helper()
	self := &resourcelock.LeaseLock{LockConfig: resourcelock.ResourceLockConfig{Identity: "self_1"}}
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock:          fixedLock{Interface: self, holder: holder},
		LeaseDuration: 15 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) {},
			OnStoppedLeading: func() {},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { elector.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return elector
}

func TestOnlyTheLeaderGivesAVerdict(t *testing.T) {
	tests := []struct {
		name   string
		holder string
		want   diagnosis
	}{
		{
			name:   "leader",
			holder: "self_1",
			want:   diagnosis{Verdict: converged, Stage: atStatus, Why: ready.Message, Do: doNothing},
		},
		{
			name:   "standby",
			holder: "other-pod_2",
			want: diagnosis{
				Verdict: unknown, Stage: atLeader,
				Why: "this process is a standby, and the leader is other-pod",
				Do:  "Ask the leader.",
			},
		},
		{
			name: "no leader",
			want: diagnosis{
				Verdict: broken,
				Stage:   atLeader,
				Why:     "there is no leader",
				Do:      "Check the log of each replica.",
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := webApp("web", ready)
				f := start(t, setup{
					cached: []any{app},
					live:   map[string]any{webPath: app},
					leader: startElector(t, test.holder),
				})

				checkDiagnosis(t, f.explainWeb(t), test.want)
			})
		})
	}
}

func TestExplainObjectOfAnotherShard(t *testing.T) {
	const doAskOrStart = "Ask the leader of that shard. If there is none, start the shard or change the label " + apis.ShardLabel + "."
	blue := map[string]string{apis.ShardLabel: "blue"}
	notRunning := diagnosis{
		Verdict: blocked, Stage: atCache,
		Why: `it belongs to shard "blue", which is not running`,
		Do:  "Start that shard, or change the label " + apis.ShardLabel + ".",
	}
	lease := func(holder string, age time.Duration) *coordinationv1.Lease {
		return &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{
			HolderIdentity:       &holder,
			LeaseDurationSeconds: new(int32(15)),
			RenewTime:            new(metav1.NewMicroTime(bubbleStart.Add(-age))),
		}}
	}
	tests := []struct {
		name             string
		labels           map[string]string
		lease            any // the Lease of the shard "blue"
		noLeaderElection bool
		want             diagnosis
	}{
		{
			name:   "the shard has a leader",
			labels: blue,
			lease:  lease("blue-pod_1", 14*time.Second),
			want: diagnosis{
				Verdict: unknown, Stage: atCache,
				Why: `it belongs to shard "blue", whose leader is blue-pod_1`,
				Do:  "Ask the leader of that shard.",
			},
		},
		{name: "its Lease has expired", labels: blue, lease: lease("blue-pod_1", 15*time.Second), want: notRunning},
		{name: "its Lease was released", labels: blue, lease: lease("", 0), want: notRunning},
		{name: "it has no Lease", labels: blue, want: notRunning},
		{
			name:   "its Lease cannot be read",
			labels: blue,
			lease:  errForbidden,
			want:   diagnosis{Verdict: unknown, Stage: atCache, Why: `it belongs to shard "blue"`, Do: doAskOrStart},
		},
		{
			name:             "the default shard, without leader election",
			noLeaderElection: true,
			want: diagnosis{
				Verdict: unknown,
				Stage:   atCache,
				Why:     "it belongs to the default shard",
				Do:      doAskOrStart,
			},
		},
		{
			name:   "the label is empty",
			labels: map[string]string{apis.ShardLabel: ""},
			want: diagnosis{
				Verdict: blocked, Stage: atCache,
				Why: "no shard selects the object, because the label " + apis.ShardLabel + " is empty",
				Do:  "Remove that label, or set it to the name of a shard.",
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := webApp("web", ready)
				app.Labels = test.labels
				s := setup{
					options: informer.Options{LabelSelector: apis.ShardLabel + "=green"},
					live:    map[string]any{webPath: app, leasePath: test.lease},
				}
				if !test.noLeaderElection {
					s.leader = startElector(t, "self_1")
				}

				checkDiagnosis(t, start(t, s).explainWeb(t), test.want)
			})
		})
	}
}

func TestSlowListOfPodsCastsNoDoubtOnTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := webApp("web", notReady)
		f := start(t, setup{cached: []any{app}, live: map[string]any{webPath: app, podsPath: noResponse{}}})

		text := serve(f.handler, http.MethodGet, "/debug/explain?key=prod/web").Body.String()

		if want := "? API server  list pods: "; !strings.Contains(text, want) || strings.Contains(text, "out of date") {
			t.Errorf("got\n%s\nwant %q, and no doubt about the rest", text, want)
		}
	})
}

// bubbleStart is when a synctest bubble starts.
var bubbleStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func evicted(name string, minutesAgo int) corev1.Pod {
	return pod(name, corev1.PodStatus{Phase: corev1.PodFailed, Conditions: []corev1.PodCondition{{
		Type: corev1.DisruptionTarget, Status: "True", Reason: "TerminationByKubelet", Message: "The node was low on memory.",
		LastTransitionTime: metav1.NewTime(bubbleStart.Add(-time.Duration(minutesAgo) * time.Minute)),
	}}})
}

func TestReconcileThatAsksForARequeueReadsAsASuccess(t *testing.T) {
	o := controller.Outcome{
		StartTime: bubbleStart,
		Type:      controller.OutcomeRequeueAfter,
		Duration:  140 * time.Millisecond,
	}

	if got, want := o.String(), "00:00:00 success, and asked for a requeue (took 140ms)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextShowsEachStageUpToTheProblem(t *testing.T) {
	errDatabase := errors.New("the database is down")
	tests := []struct {
		name       string
		condition  metav1.Condition
		pods       []corev1.Pod
		forbidden  string  // the path for which the API server denies access
		reconciles []error // the results of the reconciles, which run one second apart
		want       string
	}{
		{
			name:       "converged",
			condition:  ready,
			reconciles: []error{nil},
			want: `converged: all pods are ready

✓ leader      this process is the leader
✓ watch       webapps active 1s ago
✓ cache       resourceVersion 5
✓ queue       enqueued on the next event
✓ worker      TIME success (took 0s)
                triggered by: manual
✓ status      Ready for 1s

→ There is nothing to do.
`,
		},
		{
			name:       "failing, with only the latest reconciles",
			condition:  ready,
			reconciles: []error{errDatabase, errDatabase, errDatabase, errDatabase, errDatabase},
			want: `retrying: the database is down

✓ leader      this process is the leader
✓ watch       webapps active 5s ago
✓ cache       resourceVersion 5
✓ queue       requeued in 55s, or on the next event
• worker      failing for 5s, attempts: 5
              TIME error (took 0s)
                triggered by: manual
              TIME error (took 0s)
                triggered by: manual
              TIME error (took 0s)
                triggered by: manual

→ The controller retries with backoff. If the error persists, fix its cause.
`,
		},
		{
			name:      "the message of the runtime comes once, below the status",
			condition: notReady,
			pods: []corev1.Pod{pod("web-1", corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
				Name: "app", Image: "web:2",
				State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "rpc error:\ncode 5"}},
			}}})},
			want: `blocked: cannot pull the image web:2 (container app of pod web-1).

✓ leader      this process is the leader
✓ watch       webapps active 0s ago
✓ cache       resourceVersion 5
✓ queue       enqueued on the next event
✓ worker      no failure, and no recent reconcile
• status      not Ready for 0s
• pods        web-1 is not ready
              ErrImagePull: rpc error:\ncode 5

→ kubectl describe pod web-1 -n prod
`,
		},
		{
			name:      "Ready between evictions",
			condition: ready,
			pods:      []corev1.Pod{evicted("web-1", 4), evicted("web-2", 3), evicted("web-3", 2), evicted("web-4", 1), evicted("old", 11)},
			want: `converged: all pods are ready

✓ leader      this process is the leader
✓ watch       webapps active 0s ago
✓ cache       resourceVersion 5
✓ queue       enqueued on the next event
✓ worker      no failure, and no recent reconcile
✓ status      Ready for 0s
? disrupted   60s ago, evicted: TerminationByKubelet (pod web-4). The node was low on memory.
              2m ago, evicted: TerminationByKubelet (pod web-3).
              3m ago, evicted: TerminationByKubelet (pod web-2).
              and 1 more

→ kubectl describe pod web-4 -n prod
`,
		},
		{
			name:      "the object cannot be read",
			condition: ready,
			forbidden: webPath,
			want: `converged: all pods are ready

✓ leader      this process is the leader
✓ watch       webapps active 0s ago
✓ cache       resourceVersion 5
✓ queue       enqueued on the next event
✓ worker      no failure, and no recent reconcile
✓ status      Ready for 0s
? API server  access denied

→ There is nothing to do.
`,
		},
		{
			name:      "pods cannot be listed",
			condition: notReady,
			forbidden: podsPath,
			want: `blocked: no pod is ready

✓ leader      this process is the leader
✓ watch       webapps active 0s ago
✓ cache       resourceVersion 5
✓ queue       enqueued on the next event
✓ worker      no failure, and no recent reconcile
• status      not Ready for 0s
? API server  list pods: access denied

→ Fix the problem that the message describes, or change the object's spec. The controller then continues automatically.
`,
		},
	}
	timeOfDay := regexp.MustCompile(`\d\d:\d\d:\d\d`) // depends on the time zone
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := webApp("web", test.condition)
				app.Status.Conditions[0].LastTransitionTime = metav1.Now()
				live := map[string]any{webPath: app, podsPath: podList(test.pods...)}
				live[test.forbidden] = errForbidden
				f := start(t, setup{cached: []any{app}, live: live})
				for _, err := range test.reconciles {
					f.reconcile(t, "prod", "web", err)
					time.Sleep(time.Second)
				}

				text := serve(f.handler, http.MethodGet, "/debug/explain?key=prod/web").Body.String()

				if diff := cmp.Diff(test.want, timeOfDay.ReplaceAllString(text, "TIME")); diff != "" {
					t.Errorf("text (-want +got):\n%s", diff)
				}
			})
		})
	}
}
