// Package adopt tests docs/adopt.md: operators on controller-runtime, on a generated informer
// factory, or on neither adopt the informers and the queue.
package adopt
