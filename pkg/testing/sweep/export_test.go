package sweep

import "context"

// Expand replaces $NAMESPACE and the port variables in text, so that an in-process test controller
// can use them like a Program. ctx must be the context that was passed to the Controller or Actor.
func Expand(ctx context.Context, text string) string { return runOf(ctx).expand(text) }
