package job_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var (
	none      status.State
	running   = status.Running("Running", "")
	succeeded = status.Succeeded("Completed", "")

	errRefused = errors.New("refused")
)

func TestWhenAJobStarts(t *testing.T) {
	search := []string{"get dumps", "patch jobs"}
	start := []string{"get dumps", "patch dumps", "patch jobs", "create jobs"}
	for name, test := range map[string]struct {
		owner            *Dump
		job              *batchv1.Job
		want, wantRecord string
		wantRequests     []string
	}{
		"new":                        {newDump("", none), nil, "Running (Running)", "dump-1", start},
		"after an error":             {newDump("", status.FromError(errRefused)), nil, "Running (Running)", "dump-1", start},
		"not recorded":               {newDump("", none), newJob("dump-1"), "Running (Running)", "dump-1", []string{"patch dumps"}},
		"running":                    {newDump("dump-1", running), newJob("dump-1"), "Running (Running)", "dump-1", nil},
		"lost":                       {newDump("dump-1", running), nil, "Failed (JobLost)", "dump-1", search},
		"finished":                   {newDump("dump-1", succeeded), nil, none.String(), "dump-1", nil},
		"finished, not recorded":     {newDump("", succeeded), nil, none.String(), "dump-1", []string{"patch dumps"}},
		"restored with a result":     {newDump("dump-0", succeeded), nil, none.String(), "dump-0", nil},
		"restored without a status":  {newDump("dump-0", none), nil, "Waiting (AlreadyStarted)", "dump-0", search},
		"restored without a record":  {newDump("", running), nil, "Waiting (AlreadyStarted)", "", search},
		"beside an earlier Job":      {newDump("", none), newJob("dump-0"), "Waiting (EarlierJobRunning)", "", search},
		"after an earlier Job's end": {newDump("", none), newJob("dump-0", batchv1.JobFailed), "Running (Running)", "dump-1", start},
	} {
		f := newFixture(t, options, test.owner)
		if test.job != nil {
			f.addJob(test.job)
		}

		owner, state, err := f.run(test.owner, &batchv1.Job{})

		if err != nil || !strings.HasPrefix(state.String(), test.want) || owner.Annotations[recordKey] != test.wantRecord {
			t.Errorf("%s: got %v, %v and the error %v, want %s and the record %q",
				name, state, owner.Annotations, err, test.want, test.wantRecord)
		}
		if !slices.Equal(f.requests(), test.wantRequests) {
			t.Errorf("%s: got the requests %q, want %q", name, f.requests(), test.wantRequests)
		}
	}
}

func TestStatesOfAJob(t *testing.T) {
	with := func(conditions ...batchv1.JobConditionType) *batchv1.Job { return newJob("dump-1", conditions...) }
	deleted := func(j *batchv1.Job) *batchv1.Job { j.DeletionTimestamp = new(metav1.Now()); return j }
	suspended := func(j *batchv1.Job) *batchv1.Job { j.Spec.Suspend = new(true); return j }
	notFailed := with(batchv1.JobFailed)
	notFailed.Status.Conditions[0].Status = "False"
	for _, test := range []struct {
		job                   *batchv1.Job
		wantOnce, wantStateOf string
		wantEnded             bool
	}{
		{with(), "Running (Running)", "Progressing (Running)", false},
		{notFailed, "Running (Running)", "Progressing (Running)", false},
		{suspended(with()), "Waiting (JobSuspended)", "Waiting (JobSuspended)", false},
		{with(batchv1.JobFailureTarget), "Waiting (JobFailing)", "Waiting (JobFailing)", false},
		{with(batchv1.JobSuccessCriteriaMet), "Progressing (JobCompleting)", "Progressing (JobCompleting)", false},
		{with(batchv1.JobFailureTarget, batchv1.JobFailed), "Failed (Cause)", "Degraded (Cause)", true},
		{suspended(with(batchv1.JobSuccessCriteriaMet, batchv1.JobComplete)), "Succeeded (Completed)", "Ready (Completed)", true},
		{deleted(with()), "Failed (JobDeleted)", "Waiting (JobTerminating)", false},
		{deleted(with(batchv1.JobComplete)), "Succeeded (Completed)", "Waiting (JobTerminating)", true},
	} {
		f := newFixture(t, options)
		f.addJob(test.job)

		_, once, err := f.run(newDump("dump-1", running), &batchv1.Job{})

		must(t, err)
		state, hasEnded := job.StateOf(test.job), job.HasEnded(test.job)
		if !strings.HasPrefix(once.String(), test.wantOnce) || !strings.HasPrefix(state.String(), test.wantStateOf) ||
			hasEnded != test.wantEnded {
			t.Errorf("got %q, %q and %t, want %q, %q and %t", once, state, hasEnded, test.wantOnce, test.wantStateOf, test.wantEnded)
		}
	}
}

func TestStaleOwnerStartsNothing(t *testing.T) {
	edited, replaced, moved, paused := newDump("", none), newDump("", none), newDump("", none), newDump("", none)
	edited.Generation, replaced.UID = 2, "2"
	moved.Labels, paused.Annotations = map[string]string{"shard": "b"}, map[string]string{apis.PausedAnnotation: "true"}
	for name, live := range map[string][]*Dump{
		"deleted": nil, "edited": {edited}, "replaced": {replaced}, "moved": {moved}, "paused": {paused},
		"finished": {newDump("", succeeded)},
	} {
		f := newFixture(t, options, live...)

		owner, _, err := f.run(newDump("", none), &batchv1.Job{})

		if owner == nil || !errors.Is(err, child.ErrOwnerStale) || len(f.kube.Actions()) > 0 {
			t.Errorf("%s: got %v, the error %v and the requests %q, want the owner and only ErrOwnerStale", name, owner, err, f.requests())
		}
	}
}

func TestBusyOwnerStartsItsJob(t *testing.T) {
	live := newDump("", none)
	live.ResourceVersion, live.Annotations = "2", map[string]string{"example.com/heartbeat": "2"}
	f := newFixture(t, options, live)

	_, _, err := f.run(newDump("", none), &batchv1.Job{})

	if !slices.Contains(f.requests(), "create jobs") {
		t.Errorf("got the requests %q and the error %v, want a Job", f.requests(), err)
	}
}

func TestFailedRecordIsShownUntilThereIsAResult(t *testing.T) {
	for want, j := range map[string]*batchv1.Job{"ReconcileError": newJob("dump-1"), "Completed": newJob("dump-1", batchv1.JobComplete)} {
		f := newFixture(t, options)
		f.addJob(j)
		f.custom.PrependReactor("patch", "*", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, errRefused })

		owner, state, err := f.run(newDump("", none), &batchv1.Job{})

		if owner.Name != key.Name || state.Reason() != want || !errors.Is(err, errRefused) {
			t.Errorf("got the owner %q, %v and the error %v, want the owner, %s and the refusal", owner.Name, state, err, want)
		}
	}
}

func TestFinalizerStaysOnlyWhileTheResultIsAwaited(t *testing.T) {
	waiting, deleted, later := newDump("dump-1", running), newDump("dump-1", running), newDump("", none)
	deleted.DeletionTimestamp, later.UID = new(metav1.Now()), "2"
	undecodable := &informer.UndecodableError{}
	undecodable.ObjectMeta = deleted.ObjectMeta
	for name, test := range map[string]struct {
		cached informer.Object
		live   []*Dump
		want   []string // a patch removes the finalizer
	}{
		"running":                   {waiting, nil, nil},
		"finished":                  {newDump("dump-1", succeeded), nil, []string{"patch jobs"}},
		"being deleted":             {deleted, nil, []string{"patch jobs"}},
		"undecodable and deleted":   {undecodable, nil, []string{"patch jobs"}},
		"gone":                      {nil, nil, []string{"get dumps", "patch jobs"}},
		"replaced":                  {later, []*Dump{later}, []string{"get dumps", "patch jobs"}},
		"running in another shard":  {nil, []*Dump{waiting}, []string{"get dumps"}},
		"newer than the cached one": {later, []*Dump{waiting}, []string{"get dumps"}},
	} {
		f := newFixture(t, options, test.live...)
		f.addJob(newJob("dump-1"))
		if test.cached != nil {
			must(t, f.dumps.GetIndexer().Add(test.cached))
		}

		err := f.release(key, errRefused)

		if !slices.Equal(f.requests(), test.want) || err.Error() != errRefused.Error() {
			t.Errorf("%s: got the requests %q and the error %v, want %q and the error of the reconcile", name, f.requests(), err, test.want)
		}
	}
}

func TestClusterScopedOwner(t *testing.T) {
	o, owner := options, newDump("", none)
	o.Namespace, owner.Namespace = "system", ""
	f := newFixture(t, o, owner)
	desired := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Finalizers: []string{o.Finalizer}}}
	expectFinalizers := func(want int) *batchv1.Job {
		t.Helper()
		must(t, f.release(cache.MetaObjectToName(owner), nil))
		j, err := f.kube.BatchV1().Jobs("system").Get(t.Context(), "dump-1", metav1.GetOptions{})
		must(t, err)
		if len(j.Finalizers) != want || desired.Name != "" {
			t.Fatalf("got the finalizers %q and the argument %q, want %d and no change of the argument", j.Finalizers, desired.Name, want)
		}
		return j
	}

	_, _, err := f.run(owner, desired)
	must(t, err)
	f.cacheJob(expectFinalizers(1))
	expectFinalizers(1)
	must(t, f.custom.Dumps("").Delete(t.Context(), owner.Name, metav1.DeleteOptions{}))
	expectFinalizers(0)
}

func TestMistakesOfTheCallerStartNothing(t *testing.T) {
	for name, change := range map[string]func(*job.Options, *Dump, *batchv1.Job){
		"a deleted owner":            func(_ *job.Options, d *Dump, _ *batchv1.Job) { d.DeletionTimestamp = new(metav1.Now()) },
		"no Options.Namespace":       func(_ *job.Options, d *Dump, _ *batchv1.Job) { d.Namespace = "" },
		"needless Options.Namespace": func(o *job.Options, _ *Dump, _ *batchv1.Job) { o.Namespace = "prod" },
		"another name":               func(_ *job.Options, _ *Dump, j *batchv1.Job) { j.Name = "backup-1" },
		"another namespace":          func(_ *job.Options, _ *Dump, j *batchv1.Job) { j.Namespace = "other" },
	} {
		o, owner, desired := options, newDump("", none), &batchv1.Job{}
		change(&o, owner, desired)
		f := newFixture(t, o, owner)

		if _, _, err := f.run(owner, desired); !controller.IsTerminal(err) || len(f.requests()) > 0 {
			t.Errorf("%s: got the error %v and the requests %q, want only a terminal error", name, err, f.requests())
		}
	}
}

func TestInvalidOptionsFailTheSetup(t *testing.T) {
	must(t, newFixture(t, options).dumps.Scope().Err())
	for _, o := range []job.Options{{Prefix: "Dump"}, {Prefix: strings.Repeat("x", 28), Label: strings.Repeat("x", 55), Finalizer: "a b"}} {
		err := newFixture(t, o).dumps.Scope().Err()
		for _, field := range []string{"Options.Prefix", "Options.Label", "Options.Finalizer"} {
			if err == nil || !strings.Contains(err.Error(), field) {
				t.Errorf("%+v: got the error %v, want it to name %s", o, err, field)
			}
		}
	}
}
