package job_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// This example shows a controller that runs one Job for each object of the custom kind Dump.
func Example() {
	ctx, events := context.Background(), &record.FakeRecorder{}
	nightly := &Dump{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "nightly", UID: "1"}}
	kube, custom := fake.NewClientset(), newFakeClientset(nightly)

	// In the controller's constructor:
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(ctx)
	dumps := shared.Namespaced[*Dump](scope, dumpResource, shared.Options{})
	queue := controller.NewQueue("dumps", controller.Options{})
	defer queue.ShutDown()
	owner := child.NewOwner(dumps, "Dump", queue, events, "dumps")
	options := job.Options{Prefix: "dump-", Label: "example.com/dump", Finalizer: "example.com/result"}
	once := job.NewOnce(dumps, queue, owner, custom.Dumps, kube.BatchV1(), options)

	reconcile := once.Wrap(func(ctx context.Context, key cache.ObjectName, run job.RunFunc[*Dump]) (controller.Result, error) {
		dump, err := dumps.Get(key)
		if apierrors.IsNotFound(err) {
			return controller.Result{}, nil
		}
		if err != nil || dump.DeletionTimestamp != nil {
			return controller.Result{}, err
		}
		desired := &batchv1.Job{Spec: batchv1.JobSpec{ActiveDeadlineSeconds: new(int64(600))}} // and a pod template
		dump, state, err := run(ctx, dump, desired)
		fmt.Println(state)
		return controller.Result{}, errors.Join(err, status.Update(ctx, custom.Dumps(key.Namespace), events, dump, func(dump *Dump) {
			status.Set(&dump.Status.Conditions, dump.Generation, state)
		}))
	})

	// A manager would fill the cache, and call reconcile.
	if err := dumps.GetIndexer().Add(nightly); err != nil {
		log.Fatal(err)
	}
	if _, err := reconcile(ctx, cache.MetaObjectToName(nightly)); err != nil {
		log.Fatal(err)
	}
	// Output: Running (Running): the Job dump-1 has not finished yet
}
