package main

import (
	"slices"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	api "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// jobOfFormerRecipe returns the Job that the example created before it used package job.
func jobOfFormerRecipe(backup *api.Backup) *batchv1.Job {
	job := backup.Job()
	job.ObjectMeta = metav1.ObjectMeta{
		Namespace:       backup.Namespace,
		Name:            "backup-" + string(backup.UID),
		Labels:          map[string]string{"example.com/backup": backup.Name},
		Finalizers:      []string{"example.com/result"},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(backup, api.SchemeGroupVersion.WithKind("Backup"))},
	}
	return job
}

func TestBackupHoldsItsJobUntilTheResultIsStored(t *testing.T) {
	ends := func(how batchv1.JobConditionType) func(*api.Backup, *batchv1.Job) {
		return func(_ *api.Backup, job *batchv1.Job) {
			job.Status.Conditions = []batchv1.JobCondition{{Type: how, Status: corev1.ConditionTrue, Reason: "DeadlineExceeded"}}
			job.DeletionTimestamp = new(metav1.Now())
		}
	}
	for name, test := range map[string]struct {
		change        func(*api.Backup, *batchv1.Job)
		refusesStatus bool
		wantReason    string
		wantHeld      bool
	}{
		"running":           {change: func(*api.Backup, *batchv1.Job) {}, wantReason: "Running", wantHeld: true},
		"succeeded":         {change: ends(batchv1.JobComplete), wantReason: "Completed"},
		"failed":            {change: ends(batchv1.JobFailed), wantReason: "DeadlineExceeded"},
		"result not stored": {change: ends(batchv1.JobComplete), refusesStatus: true, wantHeld: true},
		"Job deleted":       {change: ends(batchv1.JobSuspended), wantReason: "JobDeleted"},
		"Backup deleted":    {change: func(b *api.Backup, _ *batchv1.Job) { b.DeletionTimestamp = new(metav1.Now()) }},
		"Backup replaced":   {change: func(b *api.Backup, _ *batchv1.Job) { b.UID = "later" }, wantReason: "EarlierJobRunning"},
		"Backup replaced after the end": {wantReason: "Running", change: func(b *api.Backup, job *batchv1.Job) {
			b.UID = "later"
			ends(batchv1.JobComplete)(b, job)
		}},
	} {
		backup := &api.Backup{ObjectMeta: objectMeta("a")}
		job := jobOfFormerRecipe(backup)
		test.change(backup, job)
		f := newFixture(t, clients.setUpBackup, backupResource, backup)
		must(t, f.kube.Tracker().Add(job))
		f.AddToCache(jobResource, job)
		if test.refusesStatus {
			f.example.PrependReactor("update", "backups", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, errRefused
			})
		}

		_, reconcileErr := f.Reconcile(t.Context(), f.key)

		job, err := f.kube.BatchV1().Jobs("a").Get(t.Context(), job.Name, metav1.GetOptions{})
		must(t, err)
		backup, err = f.example.ExampleV1().Backups("a").Get(t.Context(), backup.Name, metav1.GetOptions{})
		must(t, err)
		var reason string
		if ready := meta.FindStatusCondition(backup.Status.Conditions, "Ready"); ready != nil {
			reason = ready.Reason
		}
		isHeld := slices.Contains(job.Finalizers, api.ResultFinalizer)
		if reason != test.wantReason || isHeld != test.wantHeld || (reconcileErr != nil) != test.refusesStatus {
			t.Errorf("%s: got %q, the finalizers %q and the error %v, want %+v", name, reason, job.Finalizers, reconcileErr, test)
		}
	}
}

func TestStaleBackupCreatesNoSecondJob(t *testing.T) {
	stale := &api.Backup{ObjectMeta: objectMeta("a")}
	finished := stale.DeepCopy()
	status.Set(&finished.Status.Conditions, finished.Generation, status.Succeeded("Completed", ""))
	f := newFixture(t, clients.setUpBackup, backupResource, finished)
	f.AddToCache(backupResource, stale)

	_, err := f.Reconcile(t.Context(), f.key)

	if requests := f.kube.Actions(); err == nil || len(requests) > 0 {
		t.Errorf("got the requests %v and the error %v, want only an error", requests, err)
	}
}

func TestBackupEndsAtItsDeadlineAndLeavesNoFinalizer(t *testing.T) {
	const backupPath = "/apis/example.com/v1/namespaces/NS/backups/"
	c := install(t, controlplane.ForTest(t, controlplane.Config{Full: true, CRDs: []string{"manifests/crd"}}))
	p := c.start()
	c.apply("Backup", "{namespace: NS, name: late}", "{deadlineSeconds: 1}")
	c.waitFor(backupPath+"late", `"reason":"DeadlineExceeded","status":"False","type":"Ready"`)
	c.delete(jobPath + "?propagationPolicy=Background")
	c.waitFor(jobPath, `"items":\[\]`)
	c.waitFor(backupPath+"late", `"status":"True","type":"Finished"`)

	t.Log("Running Backups are deleted in each way, while the controller is down.")
	policies := map[string]string{"a": "Background", "b": "Foreground", "c": "Orphan"}
	for backup := range policies {
		c.apply("Backup", "{namespace: NS, name: "+backup+"}", "{deadlineSeconds: 600}")
		c.waitFor(backupPath+backup, `"reason":"Running"`)
	}
	<-p.Terminate()
	for backup, policy := range policies {
		c.delete(backupPath + backup + "?propagationPolicy=" + policy)
	}
	c.waitFor(backupPath+"c", notFound)
	c.start()
	c.waitFor(backupPath+"b", notFound)
	c.delete(jobPath + "?propagationPolicy=Background") // the orphan
	c.waitFor(jobPath, `"items":\[\]`)
}
