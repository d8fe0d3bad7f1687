package controller

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"k8s.io/client-go/tools/cache"
)

const needsDefaultOrder = "applies only to the default order: unset it, or use neither Options.Order nor --queue-fifo"

// Validate returns an error if a number of workers or the timeout is negative, if an option
// conflicts with Options.Order, if EventHandler.Batch was given an invalid period, or if
// EnqueueByIndex was given an index that does not exist. Run calls Validate. If you run your own
// worker loop, call Validate before you start it. The indexes of handlers that are created after a
// successful call are not checked.
func (q *Queue) Validate() error {
	switch o := q.options; {
	case o.Workers < 0:
		return fmt.Errorf("controller %s: Options.Workers is %d: want at least 1, or 0 for the default", q.name, o.Workers)
	case o.WorkersPerNamespace < 0:
		return fmt.Errorf("controller %s: Options.WorkersPerNamespace is %d: want at least 1, or 0 for the default",
			q.name, o.WorkersPerNamespace)
	case o.ReconcileTimeout < 0:
		return fmt.Errorf("controller %s: Options.ReconcileTimeout is %v: want more than 0, or 0 for the default",
			q.name, o.ReconcileTimeout)
	case q.invalidBatchPeriod.Load() != nil:
		return fmt.Errorf("controller %s: the period of Batch or child.Options.BatchPeriod is %v: want 0 to %v",
			q.name, q.invalidBatchPeriod.Load(), maxBatchPeriod)
	case q.hasUsedOrder:
		return fmt.Errorf("controller %s: Options.Order is not empty: create a new one for each queue", q.name)
	case o.Order != nil && len(o.Shares) > 0:
		return fmt.Errorf("controller %s: Options.Shares %s", q.name, needsDefaultOrder)
	case o.Order != nil && o.WorkersPerNamespace != 0:
		return fmt.Errorf("controller %s: Options.WorkersPerNamespace %s", q.name, needsDefaultOrder)
	}
	if err := q.indexes.validate(); err != nil {
		return fmt.Errorf("controller %s: EnqueueByIndex: %w", q.name, err)
	}
	return nil
}

// requiredIndexes lists the indexes that were passed to EnqueueByIndex, until they are validated.
// Later, reconciles can create handlers for short-lived informers, and a reference to their
// indexers would keep their caches in memory. It is safe for concurrent use.
type requiredIndexes struct {
	mu          sync.Mutex
	indexes     []indexReference
	isValidated bool
}

type indexReference struct {
	indexer cache.Indexer
	name    string
}

func (r *requiredIndexes) add(indexer cache.Indexer, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isValidated {
		r.indexes = append(r.indexes, indexReference{indexer, name})
	}
}

func (r *requiredIndexes) validate() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, index := range r.indexes {
		if existing := index.indexer.GetIndexers(); existing[index.name] == nil {
			return fmt.Errorf("index %q does not exist: add it, or use one of %q", index.name, slices.Sorted(maps.Keys(existing)))
		}
	}
	r.indexes = nil
	r.isValidated = true
	return nil
}
