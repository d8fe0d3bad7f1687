package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	api "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

const migrationLabel = "example.com/migration"

// migrate is the recipe "a Job for each change", which docs/guides/jobs.md quotes.
func (c migrator) migrate(ctx context.Context, foo *api.Foo, version string, desired *batchv1.Job) (*batchv1.Job, error) {
	desired.Name = fmt.Sprintf("migrate-%.8x", sha256.Sum256([]byte(string(foo.UID)+version)))
	desired.Spec.TTLSecondsAfterFinished = nil // the Job is the only record of its run
	if current, err := c.jobs.Informer().Get(cache.NewObjectName(foo.Namespace, desired.Name)); !apierrors.IsNotFound(err) {
		return current, err
	}
	// The caches might lack a running Job, or a newer version.
	list, listErr := c.kube.BatchV1().Jobs(foo.Namespace).List(ctx, metav1.ListOptions{LabelSelector: migrationLabel})
	live, getErr := c.example.ExampleV1().Foos(foo.Namespace).Get(ctx, foo.Name, metav1.GetOptions{})
	if listErr != nil || getErr != nil || live.ResourceVersion != foo.ResourceVersion {
		return nil, cmp.Or(listErr, getErr, child.ErrOwnerStale)
	}
	for _, found := range list.Items {
		if !metav1.IsControlledBy(&found, foo) {
			continue
		}
		if found.Name == desired.Name || !job.HasEnded(&found) {
			return &found, nil
		}
		if err := c.jobs.Delete(ctx, &found); err != nil { // or a rollback would find its result
			return nil, err
		}
	}
	return c.jobs.Create(ctx, foo, desired)
}

// migrator runs a Job for each change of a Foo's deploymentName, which stands in for a version.
type migrator struct {
	clients
	jobs *child.Set[*batchv1.Job]
}

// setUpMigrator returns the setup of the release whose Jobs run image. Each reconcile sets state, unless it fails.
func setUpMigrator(image string, state *status.State) setUpFunc {
	return func(c clients, scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		foos := shared.Namespaced[*api.Foo](scope, fooResource, shared.Options{Sharded: true})
		options := child.Options{Informer: shared.Options{LabelSelector: migrationLabel}}
		m := migrator{c, child.NewSet(child.NewOwner(foos, "Foo", queue, c.events, name), jobResource, c.kube.BatchV1().Jobs, options)}
		return manager.Controller{Primary: foos, Reconcile: func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			foo, err := foos.Get(key)
			if apierrors.IsNotFound(err) {
				return controller.Result{}, nil
			}
			if err != nil {
				return controller.Result{}, err
			}
			current, err := m.migrate(ctx, foo, foo.Spec.DeploymentName, migrationJob(image, foo.Spec.DeploymentName))
			if err == nil {
				*state = job.StateOf(current)
			}
			return controller.Result{}, err
		}}, nil
	}
}

func migrationJob(image, version string) *batchv1.Job {
	desired := (&api.Backup{Spec: api.BackupSpec{DeadlineSeconds: 600}}).Job()
	desired.Labels = map[string]string{migrationLabel: version}
	desired.Spec.Template.Spec.Containers[0].Image = image
	desired.Spec.TTLSecondsAfterFinished = new(int32(0))
	return desired
}

func TestJobForEachChange(t *testing.T) {
	c := install(t, plane.ForTest(t)).forJobs(t)
	var state status.State
	var o *operator
	upgrade := func(image string) { o = c.newOperator(c.proxy.Config(), "", setUpMigrator(image, &state)) }
	setVersion := func(version string) {
		c.apply("Foo", "{namespace: NS, name: shop}", "{replicas: 1, deploymentName: "+version+"}")
	}
	var current batchv1.Job
	expect := func(wantReason, wantVersion string, wantNew bool) {
		t.Helper()
		must(t, errors.Join(o.reconcileCurrent("shop"), o.reconcileCurrent("shop")))
		c.expectJobs(2)
		before := current
		for _, found := range c.jobs() {
			if found.Name != "unrelated" {
				current = found
			}
		}
		got := fmt.Sprint(state.Reason(), current.Labels[migrationLabel], current.UID != before.UID, current.Spec.TTLSecondsAfterFinished)
		if want := fmt.Sprint(wantReason, wantVersion, wantNew, nil); got != want {
			t.Fatalf("got %q for the reason, the version, whether the Job is new, and its time to live, want %q", got, want)
		}
	}
	unrelated := migrationJob("any", "other")
	unrelated.Name = "unrelated"
	_, err := c.kube.BatchV1().Jobs(c.namespace).Create(t.Context(), unrelated, metav1.CreateOptions{})
	must(t, err)
	c.patch(jobPath+"unrelated/status", jobComplete)

	upgrade("one")
	setVersion("a")
	expect("Running", "a", true)

	t.Log("An upgrade neither replaces a running Job, nor repeats a finished one.")
	upgrade("two")
	expect("Running", "a", false)
	c.patch(jobPath+current.Name+"/status", jobComplete)
	upgrade("three")
	expect("Completed", "a", false)

	t.Log("A Job that loses its label gets it back.")
	setVersion("b")
	expect("Running", "b", true)
	c.patch(jobPath+current.Name, `{"metadata": {"labels": null}}`)
	expect("Running", "b", false)

	t.Log("A rollback waits for the running Job, even while that is being deleted, and then runs again.")
	setVersion("a")
	expect("Running", "b", false)
	c.delete(jobPath + current.Name + "?propagationPolicy=Foreground")
	expect("JobTerminating", "b", false)
	c.patch(jobPath+current.Name, `{"metadata": {"finalizers": null}}`) // as the garbage collector would
	expect("Running", "a", true)

	t.Log("A failure stays until the Job is deleted.")
	c.patch(jobPath+current.Name+"/status", jobFailed)
	expect("DeadlineExceeded", "a", false)
	c.deleteJob(current.Name)
	expect("Running", "a", true)
}
