package election

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
)

// withFilteredErrors returns a context whose logger logs only the errors that filter lets through.
// During an outage, client-go's LeaderElector would otherwise log an error every few seconds.
func withFilteredErrors(ctx context.Context, filter *logfilter.Filter) context.Context {
	logger := klog.FromContext(ctx).WithCallDepth(1) // skips the methods of filteringSink
	if logger.GetSink() == nil {
		return ctx // the logger discards everything
	}
	return klog.NewContext(ctx, logger.WithSink(filteringSink{logger.GetSink(), filter}))
}

type filteringSink struct {
	klog.LogSink
	filter *logfilter.Filter
}

// Info is defined only so that it has the same call depth as Error.
func (s filteringSink) Info(level int, message string, keysAndValues ...any) {
	s.LogSink.Info(level, message, keysAndValues...)
}

func (s filteringSink) Error(err error, message string, keysAndValues ...any) {
	// If two replicas try to acquire the Lease at once, one of them loses.
	hasLostRace := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
	if err == nil || s.filter.FailureUnlessRoutine(err, hasLostRace) {
		s.LogSink.Error(err, message, keysAndValues...)
	}
}
