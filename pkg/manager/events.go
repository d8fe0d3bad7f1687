package manager

import (
	"context"
	"fmt"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/tools/reference"
	"k8s.io/klog/v2"
)

// eventSender holds client-go's Event broadcaster while Manager.Run is running. Recorders refer to
// the eventSender, because they can be created before the broadcaster exists. The broadcaster is
// not created earlier, because creating it starts a goroutine and requires the logger that is
// passed to Run.
type eventSender struct {
	current atomic.Pointer[broadcaster] // nil before and after Run
}

type broadcaster struct {
	record.EventBroadcaster
	logger klog.Logger
}

// start starts sending Events to the API server, and continues until stop is called. It logs to the
// logger of ctx.
func (s *eventSender) start(ctx context.Context, config *rest.Config) (stop func()) {
	// client-go limits the rate of Events for each object. Limit it for each reason of each object
	// instead, so that a frequent reason does not suppress a rare one, such as ReconcilePaused.
	limitByReason := record.WithCorrelatorOptions(record.CorrelatorOptions{SpamKeyFunc: func(e *corev1.Event) string {
		key, _ := record.EventAggregatorByReasonFunc(e)
		return key
	}})
	b := &broadcaster{record.NewBroadcaster(record.WithContext(ctx), limitByReason), klog.FromContext(ctx)}
	// This cannot panic, because New already built a clientset from the same config.
	client := coreclient.NewForConfigOrDie(config)
	b.StartRecordingToSink(&coreclient.EventSinkImpl{Interface: client.Events("")})
	s.current.Store(b)
	return func() {
		s.current.Store(nil)
		b.Shutdown()
	}
}

// recorder is a record.EventRecorder that passes each Event to the Manager's broadcaster. It drops
// the Event if the Manager is not running.
type recorder struct {
	sender *eventSender
	scheme *runtime.Scheme
	source corev1.EventSource
}

func (r recorder) Event(object runtime.Object, eventType, reason, message string) {
	r.AnnotatedEventf(object, nil, eventType, reason, "%s", message)
}

func (r recorder) Eventf(object runtime.Object, eventType, reason, format string, args ...any) {
	r.AnnotatedEventf(object, nil, eventType, reason, format, args...)
}

func (r recorder) AnnotatedEventf(object runtime.Object, annotations map[string]string, eventType, reason, format string, args ...any) {
	b := r.sender.current.Load()
	if b == nil {
		return
	}
	// client-go's recorder would log the whole object if it cannot determine the kind.
	ref, err := reference.GetReference(r.scheme, object)
	if err != nil {
		b.logger.Error(err, "Dropping an Event, because the scheme lacks the kind of its object", "type", fmt.Sprintf("%T", object))
		return
	}
	b.NewRecorder(r.scheme, r.source).WithLogger(b.logger).AnnotatedEventf(ref, annotations, eventType, reason, format, args...)
}
