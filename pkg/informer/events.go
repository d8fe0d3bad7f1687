package informer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
)

// client-go's EventRecorder is not used here. It would report an object once for each replica and start, and never again
// after that Event has expired, which by default takes an hour.
const (
	eventPollInterval   = 2 * time.Second  // how often the store is asked for undecodable objects
	eventRepeatInterval = 16 * time.Minute // how often an Event is created; the fourth repetition comes just after it has expired
	eventRetryInterval  = time.Minute      // after a failure that may pass
)

// runEvents keeps a Warning Event on each undecodable object, until ctx is canceled.
func (i *Informer) runEvents(ctx context.Context, source string) {
	config := rest.CopyConfig(i.spec.config)
	config.Timeout = time.Minute
	config.RateLimiter, config.QPS, config.Burst = nil, rest.DefaultQPS, rest.DefaultBurst // a limit of its own
	client, err := coreclient.NewForConfig(config)
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot create a client for Events")
		return
	}

	r := &eventReporter{informer: i, client: client, source: source}
	wait.UntilWithContext(ctx, r.createDueEvents, eventPollInterval)
}

// eventReporter creates the Events of one informer.
type eventReporter struct {
	informer *Informer
	client   coreclient.EventsGetter
	source   string
	due      map[string]time.Time // when to create each Event again, by its name
}

func (r *eventReporter) createDueEvents(ctx context.Context) {
	previous := r.due
	r.due = map[string]time.Time{} // forgets the objects that were fixed or deleted
	for _, u := range r.informer.undecodable() {
		event := r.informer.newUndecodableEvent(u, r.source)
		if due := previous[event.Name]; time.Now().Before(due) {
			r.due[event.Name] = due
			continue
		}
		_, err := r.client.Events(event.Namespace).Create(ctx, event, metav1.CreateOptions{})
		if ctx.Err() != nil {
			return
		}
		if apierrors.IsAlreadyExists(err) {
			err = nil // from an earlier attempt, or from another replica
		}
		if err != nil {
			klog.FromContext(ctx).Error(err, "Cannot create an Event for an undecodable object", "object", klog.KObj(u))
		}
		r.due[event.Name] = time.Now().Add(nextEventDelay(err))
	}
}

// nextEventDelay returns the time until the next attempt to create an Event. Forbidden is not retried early: it means that the
// permission is missing, or that the namespace is being deleted.
func nextEventDelay(err error) time.Duration {
	if err == nil || apierrors.IsForbidden(err) {
		return eventRepeatInterval
	}
	return eventRetryInterval
}

// newUndecodableEvent derives the Event's name from what it says, so that all replicas create the same one.
func (i *Informer) newUndecodableEvent(u *UndecodableError, source string) *corev1.Event {
	advice := "To fix it"
	if strings.HasPrefix(u.Field, "/status/") {
		advice += " (without --subresource if the CRD has none)"
	}
	message := fmt.Sprintf("%v. %s: %s", u, advice, u.Fix(i.String()))
	hash := sha256.Sum256([]byte(source + "/" + string(u.UID) + "/" + message))
	now := metav1.Now()
	return &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: cmp.Or(u.Namespace, metav1.NamespaceDefault),
			Name:      fmt.Sprintf("undecodable.%x", hash[:10]),
		},
		InvolvedObject: corev1.ObjectReference{
			APIVersion:      i.Resource().GroupVersion().String(),
			Kind:            cmp.Or(u.Kind, i.spec.objectType.Name()), // the items of a built-in list have no kind
			Namespace:       u.Namespace,
			Name:            u.Name,
			UID:             u.UID,
			ResourceVersion: u.ResourceVersion,
		},
		Type:           corev1.EventTypeWarning,
		Reason:         "Undecodable",
		Message:        message,
		Source:         corev1.EventSource{Component: source},
		FirstTimestamp: now,
		LastTimestamp:  now,
		Count:          1,
	}
}
