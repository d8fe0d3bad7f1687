package main

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"

	api "example.com/platform/apis/example/v1"
)

var backupResource = api.SchemeGroupVersion.WithResource("backups")

// backupController runs one Job for each Backup. It shows how to run work only once.
type backupController struct {
	clients
	backups *shared.Informer[*api.Backup]
}

func (c clients) setUpBackup(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
	backups := shared.Namespaced[*api.Backup](scope, backupResource, shared.Options{Sharded: true})
	backups.AddEventHandler(queue.EnqueueSelf().IgnoreStatusUpdates())
	owner := child.NewOwner(backups, "Backup", queue, c.events, name)
	r := backupController{clients: c, backups: backups}
	options := job.Options{Prefix: api.BackupJobPrefix, Label: api.BackupLabel, Finalizer: api.ResultFinalizer}
	once := job.NewOnce(backups, queue, owner, c.example.ExampleV1().Backups, c.kube.BatchV1(), options)
	return manager.Controller{Primary: backups, Reconcile: once.Wrap(r.reconcile)}, nil
}

func (c backupController) reconcile(ctx context.Context, key cache.ObjectName, run job.RunFunc[*api.Backup]) (controller.Result, error) {
	backup, err := c.backups.Get(key)
	switch {
	case apierrors.IsNotFound(err): // the garbage collector deletes the Job
		return controller.Result{}, nil
	case err != nil:
		return controller.Result{}, err
	case backup.DeletionTimestamp != nil:
		return controller.Result{}, nil
	}

	backup, state, err := run(ctx, backup, backup.Job())
	if errors.Is(err, child.ErrOwnerStale) {
		return controller.Result{}, err
	}
	client := c.example.ExampleV1().Backups(key.Namespace)
	return controller.Result{}, errors.Join(err, status.Update(ctx, client, c.events, backup, func(backup *api.Backup) {
		status.Set(&backup.Status.Conditions, backup.Generation, state)
	}))
}
