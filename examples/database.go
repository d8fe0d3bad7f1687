package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/external"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/cloud"
	listers "example.com/platform/generated/listers/example/v1"
)

var databaseResource = api.SchemeGroupVersion.WithResource("databases")

// databaseCheckLimit is how long a Database stays Ready while the cloud cannot be read.
const databaseCheckLimit = 15 * time.Minute

// databaseController reconciles Databases. It shows how to manage a resource whose ID the system
// makes up, and how to rotate a password. Set the first four fields, and pass setUp to a manager.
type databaseController struct {
	clients
	cloud        cloud.Client
	installation string
	window       time.Duration

	databases listers.DatabaseLister
	secrets   *child.Set[*corev1.Secret]
	instances *external.Tracker[*api.Database]
}

func (c *databaseController) setUp(scope *shared.Scope, queue *controller.Queue) (_ manager.Controller, err error) {
	databases := shared.Namespaced[*api.Database](scope, databaseResource, shared.Options{})
	databases.AddEventHandler(queue.EnqueueSelf().IgnoreStatusUpdates())
	c.databases = listers.NewDatabaseLister(databases.GetIndexer())
	owner := child.NewOwner(databases, "Database", queue, c.events, name)
	labeled := child.Options{Informer: shared.Options{LabelSelector: api.DatabaseLabel}}
	c.secrets = child.NewSet(owner, corev1.SchemeGroupVersion.WithResource("secrets"), c.kube.CoreV1().Secrets, labeled)

	c.instances, err = external.NewTracker(external.Config[*api.Database]{
		Installation: c.installation,
		Resource:     databaseResource.GroupResource(),
		Finalizer:    api.DatabaseFinalizer,
		Window:       c.window,
		Client:       c.client,
		Events:       c.events,
		Status: func(db *api.Database) (*external.Record, *[]metav1.Condition) {
			return &db.Status.Instance, &db.Status.Conditions
		},
		Search: func(ctx context.Context, tags external.Tags) ([]external.Resource, error) {
			resources, err := c.cloud.Search(ctx, tags)
			return resources, status.CheckFailed(err, databaseCheckLimit)
		},
	})
	return manager.Controller{Primary: databases, Reconcile: c.reconcile}, err
}

func (c *databaseController) client(namespace string) status.Client[*api.Database] {
	return c.example.ExampleV1().Databases(namespace)
}

func (c *databaseController) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	db, err := c.databases.Databases(key.Namespace).Get(key.Name)
	undecodable, isUndecodable := errors.AsType[*informer.UndecodableError](err)
	switch {
	case apierrors.IsNotFound(err):
		return controller.Result{}, nil
	case isUndecodable: // a deletion waits for the repair too, because it needs the status
		return controller.Result{}, status.ReportUndecodable(ctx, api.Resource("databases"), c.client(key.Namespace), c.events, undecodable)
	case err != nil:
		return controller.Result{}, err
	}
	if db.DeletionTimestamp != nil {
		delay, err := c.instances.Finalize(ctx, db, c.cloud.Delete)
		if err != nil {
			return controller.Result{}, c.report(ctx, db, err)
		}
		return controller.Result{RequeueAfter: delay}, nil
	}
	db, found, err := c.instances.Find(ctx, db)
	if err != nil {
		return controller.Result{}, c.report(ctx, db, err)
	}
	if found.Wait > 0 {
		return controller.Result{RequeueAfter: found.Wait}, nil
	}
	if db, err = c.ensureInstance(ctx, db, found); err == nil {
		err = c.ensurePassword(ctx, db)
	}
	return controller.Result{RequeueAfter: wait.Jitter(5*time.Minute, 0.1)}, c.report(ctx, db, err)
}

// report shows err, which can be nil, in the Database's status. The result includes err.
func (c *databaseController) report(ctx context.Context, db *api.Database, err error) error {
	state := status.Combine(status.Ready("Available", "the instance exists, and the password works"), err)
	return errors.Join(err, status.Update(ctx, c.client(db.Namespace), c.events, db, func(db *api.Database) {
		status.Set(&db.Status.Conditions, db.Generation, state)
	}))
}

// ensureInstance creates or updates the instance. It returns the latest version of db.
func (c *databaseController) ensureInstance(ctx context.Context, db *api.Database, found external.Found) (*api.Database, error) {
	if found.ID != "" {
		instance, err := c.cloud.Get(ctx, found.ID)
		switch {
		case err != nil:
			return db, status.CheckFailed(err, databaseCheckLimit)
		case instance.Region != db.Spec.Region: // a restore is no edit, so the CRD cannot refuse it
			return db, controller.TerminalError(fmt.Errorf("the instance %s is in the region %s", found.ID, instance.Region))
		case instance.Size == db.Spec.Size && !found.NeedsTags:
			return db, nil
		}
	}
	return c.instances.Write(ctx, db, func(ctx context.Context, tags external.Tags) (string, error) {
		instance := cloud.Instance{ID: found.ID, Region: db.Spec.Region, Size: db.Spec.Size, Identity: tags.Identity, UID: tags.UID}
		return c.cloud.Save(ctx, instance)
	})
}

// ensurePassword keeps a password that works in the Database's Secret.
func (c *databaseController) ensurePassword(ctx context.Context, db *api.Database) error {
	empty := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: db.Name, Labels: map[string]string{api.DatabaseLabel: ""}}}
	if _, err := c.secrets.Create(ctx, db, empty); err != nil {
		return err
	}
	id := db.Status.Instance.ID
	return external.EnsurePassword(ctx, c.kube.CoreV1().Secrets(db.Namespace), db.Name, external.Password{
		Version: db.Spec.PasswordVersion,
		Works: func(ctx context.Context, password string) (bool, error) {
			works, err := c.cloud.CanLogIn(ctx, id, password)
			return works, status.CheckFailed(err, databaseCheckLimit)
		},
		Set: func(ctx context.Context, password string) error { return c.cloud.SetPassword(ctx, id, password) },
	})
}
