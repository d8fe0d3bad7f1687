package external

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Config configures a Tracker. All fields are required.
type Config[T informer.Type] struct {
	// Installation is a DNS label of at most 30 characters. See [Identity].
	Installation string
	// Resource is the Kubernetes resource of the objects.
	Resource schema.GroupResource
	// Finalizer delays the deletion of an object until its resource is deleted.
	Finalizer string
	// Window is how long after a write the system's reads prove nothing. A write gets half of the
	// Window as its timeout. The other half must cover the longest lag of the reads, and the
	// difference between the clocks of the controller's replicas and the API server.
	Window time.Duration
	// Client returns the client for the objects in a namespace. It needs the RBAC verbs patch on
	// the objects, and update on their status.
	Client func(namespace string) status.Client[T]
	// Events records the Events of the objects.
	Events record.EventRecorder
	// Status returns the addresses of two fields in the status of an object.
	Status func(T) (*Record, *[]metav1.Condition)
	// Search returns the resources that have at least one of the two tags, in all regions. Wrap its
	// error in status.CheckFailed to keep objects Ready during an outage.
	Search func(context.Context, Tags) ([]Resource, error)
}

// Resource is a resource in the external system.
type Resource struct {
	ID   string
	Tags Tags
}

// Tracker finds the external resource of each object of one kind. It follows one rule: the system
// is not read until the Window has passed since the object's creation and since the last write. The
// time of a write is stored before the write is sent, so the rule holds across crashes.
type Tracker[T informer.Type] struct{ config Config[T] }

// NewTracker returns a Tracker, or an error if config is invalid.
func NewTracker[T informer.Type](config Config[T]) (*Tracker[T], error) {
	switch {
	case len(config.Installation) > maxInstallationLength || len(validation.IsDNS1123Label(config.Installation)) > 0:
		return nil, fmt.Errorf("the name of the installation is %q: set it to a DNS label of at most %d characters "+
			"that no other cluster uses", config.Installation, maxInstallationLength)
	case config.Window <= 0:
		return nil, fmt.Errorf("the window is %s: set it to at least twice the longest lag of the system's reads", config.Window)
	case config.Resource.Empty(), config.Finalizer == "",
		config.Client == nil, config.Events == nil, config.Status == nil, config.Search == nil:
		return nil, errors.New("a field of external.Config is not set: set all of them")
	}
	return &Tracker[T]{config}, nil
}

// Found is the result of [Tracker.Find].
type Found struct {
	// Wait, if positive, is the time until the system can be read. Requeue the object after that
	// time, and do not report a State.
	Wait time.Duration
	// ID identifies the object's resource. If it is empty, create the resource.
	ID string
	// NeedsTags means that the resource is not yet tied to this object, as after a restore. Write
	// the tags before you use the resource or report Ready.
	NeedsTags bool
}

// Find returns the resource of o, which must not be in deletion. It also returns the latest version
// of o, even with an error. Use that version for the rest of the reconcile.
//
// Find adds the finalizer after the first successful search, so an object that has never reached
// the system can be deleted while the system is unavailable. While the object has to wait, Find
// reports Progressing, unless the status already describes the current spec.
//
// The error gives the State Degraded, with one of these reasons, if a person has to decide:
//
//	DuplicateResources   several resources have the object's tags
//	ResourceLost         the resource was deleted, and a new one would hide the loss of its data
//	TakenOver            another object with the same identity has written its UID to the resource
//	OtherInstallation    the resource has the object's UID, but another identity
func (t *Tracker[T]) Find(ctx context.Context, o T) (T, Found, error) {
	var err error
	if t.mayHaveResource(o) { // for example, kubectl replace has removed the finalizer
		if o, err = t.addFinalizer(ctx, o); err != nil {
			return o, Found{}, err
		}
	}
	if wait := t.remainingWindow(o); wait > 0 {
		o, err = t.reportWait(ctx, o)
		return o, Found{Wait: wait}, err
	}
	resources, err := t.config.Search(ctx, t.tags(o))
	if err != nil {
		return o, Found{}, err
	}
	if o, err = t.addFinalizer(ctx, o); err != nil {
		return o, Found{}, err
	}
	resource, err := onlyResource(resources, t.tags(o), t.record(o).ID)
	if err != nil || resource.ID == "" {
		return o, Found{}, err
	}
	if resource.Tags.UID != o.GetUID() {
		t.config.Events.Eventf(o, corev1.EventTypeNormal, "EarlierResource",
			"Found the resource %s of an earlier object with this name", status.Sanitize(resource.ID))
	}
	found := Found{ID: resource.ID, NeedsTags: resource.Tags != t.tags(o)}
	if !found.NeedsTags && resource.ID != t.record(o).ID {
		// Write has not stored the ID. A second call would not help if o changes during every call.
		o, err = t.store(ctx, o, Record{UID: o.GetUID(), ID: resource.ID, LastWrite: t.record(o).LastWrite})
		if err != nil {
			return o, Found{}, err
		}
	}
	return o, found, nil
}

// Write stores the time in the status of o, calls write, and stores the ID that write returns. The
// function write must create or change the resource, and give it both tags. It must not repeat a
// creating call by itself. Pass the object that Find has returned. Write returns the latest version
// of o, even with an error.
//
// If o is stale, Write returns a Conflict without calling write. If write fails, the error delays
// the retry until the Window has passed. If o changes during the call, Write returns a Conflict,
// and Find stores the ID after the Window.
func (t *Tracker[T]) Write(ctx context.Context, o T, write func(context.Context, Tags) (id string, _ error)) (T, error) {
	if t.remainingWindow(o) > 0 || o.GetDeletionTimestamp() != nil || !t.hasFinalizer(o) {
		return o, errors.New("write the external resource: call Write at most once, after Find has returned neither an error nor a Wait")
	}
	// The timeout includes the status write, so that no delay moves the call out of the Window.
	call, cancel := context.WithTimeout(ctx, t.config.Window/2)
	defer cancel()
	record := Record{UID: o.GetUID(), ID: t.record(o).ID, LastWrite: metav1.Now()}
	o, err := t.store(ctx, o, record)
	if err != nil {
		return o, err
	}
	if record.ID, err = write(call, t.tags(o)); err != nil {
		return o, controller.RetryAfter(err, t.remainingWindow(o))
	}
	return t.store(ctx, o, record)
}

// Finalize deletes the resources of o, which is being deleted, and then removes the finalizer. It
// deletes only resources that have the UID of o. The function remove must succeed for a resource
// that is already gone.
//
// If wait is positive, requeue the object after that time. Report an error in the status of o.
func (t *Tracker[T]) Finalize(ctx context.Context, o T, remove func(ctx context.Context, id string) error) (wait time.Duration, _ error) {
	if !t.hasFinalizer(o) {
		return 0, nil
	}
	if wait := t.remainingWindow(o); wait > 0 {
		_, err := t.reportWait(ctx, o)
		return wait, err
	}
	resources, err := t.config.Search(ctx, t.tags(o))
	if err != nil {
		return 0, err
	}
	own, err := ownResources(resources, t.tags(o), t.record(o).ID)
	if err != nil {
		return 0, err
	}
	for _, resource := range own {
		if resource.Tags.UID != o.GetUID() {
			// Deleting a restored object that the controller has refused must not destroy the data.
			t.config.Events.Eventf(o, corev1.EventTypeWarning, "ResourceLeft",
				"Left the resource %s, which belongs to an earlier object with this name", status.Sanitize(resource.ID))
		} else if err := remove(ctx, resource.ID); err != nil {
			return 0, err
		}
	}
	return 0, finalizer.Remove(ctx, t.config.Client(o.GetNamespace()), o, t.config.Finalizer)
}

func (t *Tracker[T]) tags(o T) Tags {
	return Tags{Identity: Identity(t.config.Installation, t.config.Resource, cache.MetaObjectToName(o)), UID: o.GetUID()}
}

// record returns the Record of o, or the zero value if it describes another object.
func (t *Tracker[T]) record(o T) Record {
	if record, _ := t.config.Status(o); record.UID == o.GetUID() {
		return *record
	}
	return Record{}
}

func (t *Tracker[T]) store(ctx context.Context, o T, record Record) (T, error) {
	return status.UpdateAndGet(ctx, t.config.Client(o.GetNamespace()), t.config.Events, o, func(o T) {
		stored, _ := t.config.Status(o)
		*stored = record
	})
}

// remainingWindow returns the time until the system's reads can be trusted. The creation of o
// counts as a write, because an earlier object with the same identity might have just written.
func (t *Tracker[T]) remainingWindow(o T) time.Duration {
	// Abs keeps a time in the future, set by a wrong clock, from stopping the object for good.
	elapsed := min(time.Since(o.GetCreationTimestamp().Time).Abs(), time.Since(t.record(o).LastWrite.Time).Abs())
	return max(t.config.Window+time.Second-elapsed, 0) // stored times are rounded down to seconds
}

// reportWait sets Progressing, unless the status has the outcome of a write for this spec.
func (t *Tracker[T]) reportWait(ctx context.Context, o T) (T, error) {
	record, conditions := t.config.Status(o)
	ready := meta.FindStatusCondition(*conditions, status.ConditionReady)
	if record.UID == o.GetUID() && ready != nil && ready.ObservedGeneration == o.GetGeneration() {
		return o, nil
	}
	state := status.Progressing("AwaitingReads", fmt.Sprintf("waiting up to %s for the system's reads to catch up", t.config.Window))
	return status.UpdateAndGet(ctx, t.config.Client(o.GetNamespace()), t.config.Events, o, func(o T) {
		_, conditions := t.config.Status(o)
		status.Set(conditions, o.GetGeneration(), state)
	})
}

// mayHaveResource reports whether the status of o shows that a resource was requested. An object
// from before the controller used a Tracker has no Record, but is Ready or Unknown.
func (t *Tracker[T]) mayHaveResource(o T) bool {
	record, conditions := t.config.Status(o)
	ready := meta.FindStatusCondition(*conditions, status.ConditionReady)
	return record.UID != "" || (ready != nil && ready.Status != metav1.ConditionFalse)
}

func (t *Tracker[T]) hasFinalizer(o T) bool {
	return slices.Contains(o.GetFinalizers(), t.config.Finalizer)
}

// addFinalizer returns the latest version of o, even with an error.
func (t *Tracker[T]) addFinalizer(ctx context.Context, o T) (T, error) {
	protected, err := finalizer.Add(ctx, t.config.Client(o.GetNamespace()), o, t.config.Finalizer)
	if err != nil {
		return o, fmt.Errorf("add the finalizer: %w", err)
	}
	return protected, nil
}
