// Package migrate tests docs/migrate.md: operators on controller-runtime, on a generated informer
// factory, or on neither adopt the informers and the queue.
package migrate
