package election

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/klog/v2"
)

// withFilteredErrors returns a context whose logger logs only the errors that fence.errorLog lets
// through. During an outage, client-go's LeaderElector would otherwise log an error every few
// seconds.
func withFilteredErrors(ctx context.Context, fence *Fence) context.Context {
	logger := klog.FromContext(ctx).WithCallDepth(1) // skips the methods of filteringSink
	if logger.GetSink() == nil {
		return ctx // the logger discards everything
	}
	return klog.NewContext(ctx, logger.WithSink(filteringSink{logger.GetSink(), fence}))
}

type filteringSink struct {
	klog.LogSink
	fence *Fence
}

// Info is defined only so that it has the same call depth as Error.
func (s filteringSink) Info(level int, message string, keysAndValues ...any) {
	s.LogSink.Info(level, message, keysAndValues...)
}

func (s filteringSink) Error(err error, message string, keysAndValues ...any) {
	// If two replicas try to acquire the Lease at once, one of them loses. A leader's conflict is
	// not routine, and can end the process before a routine error would be logged.
	isConflict := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
	hasLostRace := isConflict && !s.fence.IsLeader()
	if err == nil || s.fence.errorLog.FailureUnlessRoutine(err, hasLostRace) {
		s.LogSink.Error(err, message, keysAndValues...)
	}
}
