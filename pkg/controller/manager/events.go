package manager

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/record"
)

// NewRecorder returns a recorder of Events about the types of a scheme, such as that of a generated clientset. It drops those
// from before and after Run.
func (m *Manager) NewRecorder(scheme *runtime.Scheme) record.EventRecorder {
	return recorder{m, scheme}
}

// startEvents starts sending Events. client-go's broadcaster runs from its creation and takes its logger then, so it is
// created only now.
func (m *Manager) startEvents(ctx context.Context) (stop func()) {
	broadcaster := record.NewBroadcaster(record.WithContext(ctx))
	client := coreclient.NewForConfigOrDie(m.Config) // New has built a clientset from the same config
	broadcaster.StartRecordingToSink(&coreclient.EventSinkImpl{Interface: client.Events("")})
	m.events.Store(&broadcaster)
	return func() {
		m.events.Store(nil)
		broadcaster.Shutdown()
	}
}

// recorder passes each Event to the broadcaster of Run.
type recorder struct {
	manager *Manager
	scheme  *runtime.Scheme
}

func (r recorder) Event(object runtime.Object, eventType, reason, message string) {
	r.AnnotatedEventf(object, nil, eventType, reason, "%s", message)
}

func (r recorder) Eventf(object runtime.Object, eventType, reason, format string, args ...any) {
	r.AnnotatedEventf(object, nil, eventType, reason, format, args...)
}

func (r recorder) AnnotatedEventf(object runtime.Object, annotations map[string]string, eventType, reason, format string, args ...any) {
	if broadcaster := r.manager.events.Load(); broadcaster != nil {
		next := (*broadcaster).NewRecorder(r.scheme, corev1.EventSource{Component: r.manager.options.Name})
		next.WithLogger(r.manager.logger).AnnotatedEventf(object, annotations, eventType, reason, format, args...)
	}
}
