package manager

import (
	"context"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	"k8s.io/klog/v2"
)

// eventSender holds client-go's broadcaster while Run runs. That starts a goroutine and takes its logger when it is created, so
// it cannot exist yet when recorders are handed out.
type eventSender struct {
	current atomic.Pointer[broadcaster] // nil before and after Run
}

type broadcaster struct {
	record.EventBroadcaster
	logger klog.Logger
}

// start sends Events to the API server, and logs to the logger of ctx, until stop is called.
func (s *eventSender) start(ctx context.Context, config *rest.Config) (stop func()) {
	b := &broadcaster{record.NewBroadcaster(record.WithContext(ctx)), klog.FromContext(ctx)}
	client := coreclient.NewForConfigOrDie(config) // New has built a clientset from the same config
	b.StartRecordingToSink(&coreclient.EventSinkImpl{Interface: client.Events("")})
	s.current.Store(b)
	return func() {
		s.current.Store(nil)
		b.Shutdown()
	}
}

// recorder passes each Event to the current broadcaster, if there is one.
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
	if b := r.sender.current.Load(); b != nil {
		b.NewRecorder(r.scheme, r.source).WithLogger(b.logger).AnnotatedEventf(object, annotations, eventType, reason, format, args...)
	}
}
