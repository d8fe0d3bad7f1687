package controller

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
)

// TriggerType says what has enqueued a key.
type TriggerType string

// The trigger types. The first three are events of an object.
const (
	TriggerAdded       TriggerType = "added"
	TriggerChanged     TriggerType = "changed"
	TriggerDeleted     TriggerType = "deleted"
	TriggerInitialList TriggerType = "initial list"
	TriggerResync      TriggerType = "resync"  // or a relist that has found an object unchanged
	TriggerRetry       TriggerType = "retry"   // after a failure
	TriggerRequeue     TriggerType = "requeue" // Result.RequeueAfter, or Queue.AddAfter
	TriggerManual      TriggerType = "manual"  // Queue.Add or Queue.AddWithPriority
)

// Trigger is one reason why a key was enqueued. It is for people: a reconcile is level-triggered, and never learns of it.
//
// It holds no value of a field, and does not keep its object in memory. Its text comes from whoever has written the object, so it
// is untrusted, but printable and at most 200 bytes for each name or path.
type Trigger struct {
	Type TriggerType

	// Kind and Object name the object of an event. Kind is the name of the Go type if the cached object has no kind.
	Kind   string           `json:",omitempty"`
	Object cache.ObjectName `json:",omitzero"`
	// Fields has the paths of the first 20 fields that have changed, such as .spec.containers[0].image. The keys of a map are
	// part of a path, also those of a Secret. It is empty if the cache does not have what has changed.
	Fields []string `json:",omitempty"`
	// Manager is the field manager that has added or changed the object, if its cached managedFields tell.
	Manager string `json:",omitempty"`

	priority Priority // with which it enqueues a key

	// What the detection of hot loops needs.
	time             time.Time
	uid              types.UID
	resourceVersion  string
	raisesGeneration bool
}

// The triggers without an object are the same for all keys. Like any other, they are never modified.
var (
	initialListTrigger = &Trigger{Type: TriggerInitialList, priority: Low}
	resyncTrigger      = &Trigger{Type: TriggerResync, priority: Low}
	retryTrigger       = &Trigger{Type: TriggerRetry, priority: Low}
	requeueTrigger     = &Trigger{Type: TriggerRequeue, priority: Low}
	manualTriggers     = [...]*Trigger{
		Low:    {Type: TriggerManual, priority: Low},
		Normal: {Type: TriggerManual, priority: Normal},
		High:   {Type: TriggerManual, priority: High},
	}
)

// newEventTrigger describes an event. before is nil if the object was added, and after if it was deleted.
func newEventTrigger(before, after metav1.Object, priority Priority) *Trigger {
	t := &Trigger{priority: priority, time: time.Now()}
	o := after
	switch {
	case after == nil:
		t.Type, o = TriggerDeleted, before
	case before == nil || before.GetUID() != after.GetUID(): // a relist may skip a deletion
		t.Type, t.Manager = TriggerAdded, lastManager(nil, after.GetManagedFields(), "")
	default:
		changes := compareObjects(before, after)
		t.Type, t.Fields = TriggerChanged, changes.paths
		t.Manager = lastManager(before.GetManagedFields(), after.GetManagedFields(), changes.firstName)
		t.raisesGeneration = after.GetGeneration() > before.GetGeneration()
	}
	t.Kind, t.Object = printable(kindOf(o)), cache.NewObjectName(printable(o.GetNamespace()), printable(o.GetName()))
	t.Manager = printable(t.Manager)
	t.uid, t.resourceVersion = o.GetUID(), o.GetResourceVersion()
	return t
}

func kindOf(o metav1.Object) string {
	var kind string
	if typed, ok := o.(runtime.Object); ok {
		kind = typed.GetObjectKind().GroupVersionKind().Kind
	}
	return cmp.Or(kind, reflect.Indirect(reflect.ValueOf(o)).Type().Name())
}

// String returns a line such as `ConfigMap prod/web changed in .data.level by "kubectl-edit"`, or only the Type.
func (t Trigger) String() string {
	if !t.isEvent() {
		return string(t.Type)
	}
	text := fmt.Sprintf("%s %s", t.describeObject(), t.Type)
	if t.Type == TriggerChanged {
		text += " in " + t.describeFields()
	}
	if t.Manager != "" {
		text += fmt.Sprintf(" by %q", t.Manager)
	}
	return text
}

func (t Trigger) isEvent() bool { return t.Kind != "" }

func (t Trigger) describeObject() string { return t.Kind + " " + t.Object.String() }

func (t Trigger) describeFields() string {
	const maxNamed = 3
	switch {
	case len(t.Fields) == 0:
		return "a field that is not cached"
	case len(t.Fields) > maxNamed:
		return strings.Join(t.Fields[:maxNamed], ", ") + " and more"
	}
	return strings.Join(t.Fields, ", ")
}
