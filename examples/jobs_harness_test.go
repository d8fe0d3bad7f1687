package main

import (
	"fmt"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/generated/clientset/versioned"
	typed "example.com/platform/generated/clientset/versioned/typed/example/v1"
	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"
)

// The statuses that the Job controller would write. The shared control plane does not run it.
const (
	jobFailing = `{"status": {"startTime": "2020-01-01T00:00:00Z", "conditions": [
		{"type": "FailureTarget", "status": "True", "reason": "DeadlineExceeded"}]}}`
	jobFailed = `{"status": {"startTime": "2020-01-01T00:00:00Z", "conditions": [
		{"type": "FailureTarget", "status": "True", "reason": "DeadlineExceeded"},
		{"type": "Failed", "status": "True", "reason": "DeadlineExceeded"}]}}`
	jobComplete = `{"status": {"startTime": "2020-01-01T00:00:00Z", "completionTime": "2020-01-01T00:00:00Z", "conditions": [
		{"type": "SuccessCriteriaMet", "status": "True"}, {"type": "Complete", "status": "True"}]}}`
)

// jobCluster is a cluster with helpers for Jobs and their owners.
type jobCluster struct {
	*cluster
	example typed.ExampleV1Interface
}

// forJobs returns a view of c for the test t, with a new namespace.
func (c *cluster) forJobs(t *testing.T) jobCluster {
	view := *c
	view.t, view.namespace = t, c.Namespace(t)
	return jobCluster{&view, versioned.NewForConfigOrDie(c.Config()).ExampleV1()}
}

func (c jobCluster) jobs() []batchv1.Job {
	c.t.Helper()
	list, err := c.kube.BatchV1().Jobs(c.namespace).List(c.t.Context(), metav1.ListOptions{})
	must(c.t, err)
	return list.Items
}

func (c jobCluster) backup(name string) *api.Backup {
	c.t.Helper()
	backup, err := c.example.Backups(c.namespace).Get(c.t.Context(), name, metav1.GetOptions{})
	must(c.t, err)
	return backup
}

// createBackup creates a Backup with the name, the labels and the annotations of saved, as a backup tool does.
func (c jobCluster) createBackup(saved metav1.ObjectMeta) *api.Backup {
	c.t.Helper()
	backup := &api.Backup{Spec: api.BackupSpec{DeadlineSeconds: 600}}
	backup.Name, backup.Labels, backup.Annotations = saved.Name, saved.Labels, saved.Annotations
	backup, err := c.example.Backups(c.namespace).Create(c.t.Context(), backup, metav1.CreateOptions{})
	must(c.t, err)
	return backup
}

// setStatus replaces the status of the named Backup.
func (c jobCluster) setStatus(name string, saved api.BackupStatus) {
	c.t.Helper()
	backup := c.backup(name)
	backup.Status = saved
	_, err := c.example.Backups(c.namespace).UpdateStatus(c.t.Context(), backup, metav1.UpdateOptions{})
	must(c.t, err)
}

// startWithFormerRecipe creates the Job of backup, and stores state unless that is the zero State.
func (c jobCluster) startWithFormerRecipe(backup *api.Backup, state status.State) *batchv1.Job {
	c.t.Helper()
	job, err := c.kube.BatchV1().Jobs(c.namespace).Create(c.t.Context(), jobOfFormerRecipe(backup), metav1.CreateOptions{})
	must(c.t, err)
	if state != (status.State{}) {
		stored := api.BackupStatus{ObservedGeneration: 1}
		status.Set(&stored.Conditions, 1, state)
		c.setStatus(backup.Name, stored)
	}
	return job
}

// readiness returns the reason and the message of the Ready condition.
func readiness(o metav1.Object) (reason, message string) {
	if ready := meta.FindStatusCondition(status.Conditions(o), "Ready"); ready != nil {
		return ready.Reason, ready.Message
	}
	return "", ""
}

type setUpFunc func(clients, *shared.Scope, *controller.Queue) (manager.Controller, error)

// operator is one controller with real clients. Its caches stay as they are until the test calls catchUp.
type operator struct {
	*controllertest.Fixture
	cluster jobCluster
	scope   *shared.Scope
	shard   string
}

func (c jobCluster) newOperator(config *rest.Config, shard string, setUp setUpFunc) *operator {
	config.QPS = -1
	o := &operator{cluster: c, shard: shard}
	own := clients{kube: kubernetes.NewForConfigOrDie(config), example: versioned.NewForConfigOrDie(config), events: &record.FakeRecorder{}}
	o.Fixture = controllertest.NewFixture(c.t, func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		o.scope = scope
		return setUp(own, scope, queue)
	})
	return o
}

// catchUp makes the caches of the given resources current.
func (o *operator) catchUp(resources ...schema.GroupVersionResource) {
	t := o.cluster.t
	t.Helper()
	for _, i := range o.scope.Informers() {
		for _, resource := range resources {
			if i.Resource() != resource {
				continue
			}
			for _, cached := range i.GetIndexer().List() {
				must(t, i.GetIndexer().Delete(cached))
			}
			selector, err := labels.Parse(i.ListOptions().LabelSelector)
			must(t, err)
			must(t, meta.EachListItem(o.list(resource), func(item runtime.Object) error {
				live := item.(informer.Object)
				isInShard := resource == jobResource || live.GetLabels()[apis.ShardLabel] == o.shard
				if isInShard && selector.Matches(labels.Set(live.GetLabels())) {
					o.AddToCache(resource, live)
				}
				return nil
			}))
		}
	}
}

func (o *operator) list(resource schema.GroupVersionResource) (list runtime.Object) {
	c := o.cluster
	var err error
	switch resource {
	case jobResource:
		list = &batchv1.JobList{Items: c.jobs()}
	case backupResource:
		list, err = c.example.Backups(c.namespace).List(c.t.Context(), metav1.ListOptions{})
	case fooResource:
		list, err = c.example.Foos(c.namespace).List(c.t.Context(), metav1.ListOptions{})
	default:
		err = fmt.Errorf("cannot list %v", resource)
	}
	must(c.t, err)
	return list
}

// reconcileCurrent reconciles the named owner with current caches.
func (o *operator) reconcileCurrent(name string) error {
	o.catchUp(jobResource, backupResource, fooResource)
	_, err := o.Reconcile(o.cluster.t.Context(), cache.NewObjectName(o.cluster.namespace, name))
	return err
}
