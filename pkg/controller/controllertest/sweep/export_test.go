package sweep

import "context"

// Expand replaces $NAMESPACE and the variables for ports with their values in a run, given the
// context of the run's Controller or Actor. It lets a test's controller do what a Program does.
func Expand(ctx context.Context, text string) string { return runOf(ctx).expand(text) }
