// Package pause tells the helpers of a reconcile whether its controller can be paused.
package pause

import (
	"context"
)

type enabledKey struct{}

// Enable returns the context for a reconcile of a controller that can be paused.
func Enable(ctx context.Context) context.Context { return context.WithValue(ctx, enabledKey{}, true) }

// IsEnabled reports whether ctx belongs to a reconcile of a controller that can be paused.
func IsEnabled(ctx context.Context) bool { return ctx.Value(enabledKey{}) != nil }
