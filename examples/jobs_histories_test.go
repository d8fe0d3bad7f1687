package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

var firstSeed = flag.Uint64("seed", 1, "the seed of the first random history")

func TestHistoriesOfJobs(t *testing.T) { playHistories(t, 8) }

func playHistories(t *testing.T, seeds uint64) {
	installed := install(t, plane.ForTest(t))
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		for name, play := range map[string]func(*history){"once": playBackup, "each change": playMigrations} {
			t.Run(fmt.Sprint(name, " seed ", seed), func(t *testing.T) {
				play(&history{jobCluster: installed.forJobs(t), random: rand.New(rand.NewPCG(seed, 0)), started: sets.New[string]()})
			})
		}
	}
}

// history plays random steps for the owner "x" on a real API server. Two shards reconcile the owner with caches that lag.
// Other steps can run before each of their requests, and a shard can crash before or after each request. Everything runs in
// one goroutine, so a seed determines the history.
type history struct {
	jobCluster
	random    *rand.Rand
	resource  schema.GroupVersionResource // of the owner
	setUp     func() setUpFunc            // returns the next release of the controller
	workOf    func(*batchv1.Job) string   // identifies the work that a Job does
	steps     []func()
	operators [2]*operator

	reconciling, hasCrashed [2]bool
	isCalm                  bool                // no more steps or crashes interrupt a reconcile
	settledJobs             sets.Set[types.UID] // the Jobs that are older than all reconciles in progress
	started                 sets.Set[string]    // the results of workOf
	results                 map[string]string   // maps the name of an ended Job to the reason that its owner must report
}

var shards = [2]string{"", "blue"}

// play runs the steps that all owners share, and the given ones. It then lets the Jobs end, and the shards catch up.
func (h *history) play(steps ...func()) {
	h.results = map[string]string{}
	h.steps = append(steps, h.endJob)
	for n := range shards {
		h.restart(n)
		h.steps = append(h.steps,
			func() { h.reconcile(n) },
			func() { h.reconcile(n) },
			func() { h.operators[n].catchUp(jobResource); h.reconcile(n) },
			func() { h.operators[n].catchUp(h.resource); h.reconcile(n) },
		)
	}
	for range 60 {
		h.step()
	}
	h.isCalm = true
	for range 4 {
		h.endJob()
		for _, o := range h.operators {
			must(h.t, o.reconcileCurrent("x"))
		}
	}
}

func (h *history) step() { h.steps[h.random.IntN(len(h.steps))]() }

func (h *history) isIdle() bool { return h.reconciling == [2]bool{} }

func (h *history) restart(n int) {
	config := h.proxy.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return interruptedTransport{h, n, next} })
	h.operators[n], h.hasCrashed[n] = h.newOperator(config, shards[n], h.setUp()), false
	h.operators[n].catchUp(jobResource, h.resource)
}

func (h *history) reconcile(n int) {
	if h.reconciling[n] {
		return
	}
	if h.isIdle() {
		h.settledJobs = sets.New[types.UID]()
		for _, settled := range h.jobs() {
			h.settledJobs.Insert(settled.UID)
		}
	}
	h.reconciling[n] = true
	_, err := h.operators[n].Reconcile(h.t.Context(), cache.NewObjectName(h.namespace, "x"))
	h.reconciling[n] = false
	h.t.Logf("shard %d has reconciled: %v", n, err)
	if h.hasCrashed[n] {
		h.restart(n)
	}
}

func (h *history) endJob() {
	for _, running := range h.jobs() {
		if job.HasEnded(&running) {
			continue
		}
		patch, reason := jobComplete, "Completed"
		if h.random.IntN(2) == 0 {
			patch, reason = jobFailed, "DeadlineExceeded"
		}
		h.t.Logf("%s ends with %s", running.Name, reason)
		h.patch(jobPath+running.Name+"/status", patch)
		h.results[running.Name] = reason
	}
}

func (h *history) moveOwner(path string) {
	shard := []string{`null`, `"blue"`}[h.random.IntN(2)]
	h.t.Logf("the owner moves to the shard %s", shard)
	h.patch(path, fmt.Sprintf(`{"metadata": {"labels": {%q: %s}}}`, apis.ShardLabel, shard))
}

type interruptedTransport struct {
	*history
	shard int
	next  http.RoundTripper
}

var errCrashed = errors.New("the process has crashed")

func (h interruptedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	for !h.isCalm && h.random.IntN(3) == 0 {
		h.step()
	}
	if h.crashes() {
		return nil, errCrashed
	}
	before := h.jobs()
	response, err := h.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	h.t.Logf("shard %d: %s %s: %d", h.shard, r.Method, r.URL.Path, response.StatusCode)
	if r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/jobs") {
		h.checkWrite(before, h.jobs())
	}
	if h.crashes() {
		response.Body.Close()
		return nil, errCrashed
	}
	return response, nil
}

func (h interruptedTransport) crashes() bool {
	if !h.isCalm && h.random.IntN(16) == 0 {
		h.hasCrashed[h.shard] = true
	}
	return h.hasCrashed[h.shard]
}

// checkWrite fails the test if a request of the controller has killed, repeated or overlapped work.
func (h *history) checkWrite(before, after []batchv1.Job) {
	index := func(jobs []batchv1.Job, uid types.UID) int {
		return slices.IndexFunc(jobs, func(other batchv1.Job) bool { return other.UID == uid })
	}
	for _, old := range before {
		if n := index(after, old.UID); !job.HasEnded(&old) && (n < 0 || after[n].Generation != old.Generation) {
			h.t.Errorf("got a change or a deletion of the running Job %s, want none", old.Name)
		}
	}
	for _, created := range after {
		if index(before, created.UID) >= 0 {
			continue
		}
		if h.started.Has(h.workOf(&created)) {
			h.t.Errorf("got %s as a second Job for its work, want only one", created.Name)
		}
		h.started.Insert(h.workOf(&created))
		if slices.ContainsFunc(before, func(other batchv1.Job) bool { return !job.HasEnded(&other) }) {
			h.t.Errorf("got the Job %s beside a running one, want no overlap", created.Name)
		}
	}
}

func playBackup(h *history) {
	// A Backup and its restored copies do the same work, which is named after the Job of the first.
	work := map[string]string{}
	create := func(saved metav1.ObjectMeta, original string) {
		name := h.createBackup(saved).JobName()
		if work[name] = work[original]; original == "" {
			work[name] = name
		}
	}
	h.resource, h.setUp = backupResource, func() setUpFunc { return clients.setUpBackup }
	h.workOf = func(j *batchv1.Job) string { return work[j.Name] }
	create(metav1.ObjectMeta{Name: "x"}, "")
	if n := h.random.IntN(4); n < 2 {
		h.started.Insert(h.workOf(h.startWithFormerRecipe(h.backup("x"), []status.State{{}, status.Running("Running", "")}[n])))
	}

	deleteEndedJobs := func() { // as a time to live of zero does
		for _, ended := range h.jobs() {
			// Only the Job itself rejects a creation that is under way. Package job states that limit.
			if job.HasEnded(&ended) && (h.isIdle() || h.settledJobs.Has(ended.UID)) {
				h.t.Logf("%s is deleted", ended.Name)
				h.delete(jobPath + ended.Name + "?propagationPolicy=Background")
			}
		}
	}
	replace := func() {
		saved := h.backup("x")
		switch n := h.random.IntN(4); {
		case n < 2 && len(saved.Annotations) > 0:
			h.t.Logf("the owner is restored, with its status: %t", n == 0)
			h.delete(backupsPath + "x")
			if create(saved.ObjectMeta, saved.JobName()); n == 0 {
				h.setStatus("x", saved.Status)
			}
		case n == 2 && h.isIdle():
			h.t.Log("the owner is created again from Git")
			h.delete(backupsPath + "x")
			create(metav1.ObjectMeta{Name: "x"}, "")
			for _, o := range h.operators {
				o.catchUp(jobResource) // only a cached Job holds up the work of a later owner
			}
		}
	}
	h.play(deleteEndedJobs, replace, func() { h.moveOwner(backupsPath + "x") })

	backup := h.backup("x")
	reason, _ := readiness(backup)
	isRestored := work[backup.JobName()] != backup.JobName()
	wanted := []string{h.results[backup.JobName()]}
	if isRestored {
		wanted = []string{h.results[work[backup.JobName()]], "AlreadyStarted"}
	}
	if !slices.Contains(wanted, reason) || reason == "" || len(backup.Annotations) != 1 {
		h.t.Errorf("got the reason %q and the annotations %v, want one of %q and the record", reason, backup.Annotations, wanted)
	}
	for _, left := range h.jobs() {
		if len(left.Finalizers) > 0 {
			h.t.Errorf("got the finalizers %q on %s, want none", left.Finalizers, left.Name)
		}
	}
}

func playMigrations(h *history) {
	var state status.State
	releases := 0
	h.resource = fooResource
	h.setUp = func() setUpFunc { // each restart is an upgrade to another image
		releases++
		return setUpMigrator(fmt.Sprint("image-", releases), &state)
	}
	// A generation of the owner is one change.
	h.workOf = func(j *batchv1.Job) string { return j.Annotations["steadwatch.tejo.dev/owner-generation"] }
	var version string
	edit := func() {
		version = []string{"a", "b", "c"}[h.random.IntN(3)]
		h.t.Logf("the version is %s", version)
		h.apply("Foo", "{namespace: NS, name: x}", "{replicas: 1, deploymentName: "+version+"}")
	}
	edit()
	h.play(edit, h.endJob, func() {
		if h.isIdle() { // the guide states this limit
			h.moveOwner(fooPath + "x")
		}
	})

	h.expectJobs(1)
	if last := h.jobs()[0]; last.Labels[migrationLabel] != version || state.Reason() != h.results[last.Name] {
		h.t.Errorf("got a Job for %q and the State %v, want %q and %s", last.Labels[migrationLabel], state, version, h.results[last.Name])
	}
}
