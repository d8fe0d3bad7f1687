package child

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/lru"
)

// rememberedOwners is the maximum number of owners for which a Set remembers the children that it
// created.
const rememberedOwners = 1000

// creations records, for each owner, the names of the children that a Set created. Set.create uses
// the names to notice that a child was deleted, and clears them after it checks the owner with the
// API server. Only the most recently used owners are kept.
type creations struct {
	mu      sync.Mutex // makes add atomic; byOwner has a lock of its own
	byOwner *lru.Cache // maps the owner's types.UID to []cache.ObjectName
}

func (c *creations) list(owner types.UID) []cache.ObjectName {
	if children, found := c.byOwner.Get(owner); found {
		return children.([]cache.ObjectName)
	}
	return nil
}

func (c *creations) add(owner types.UID, child cache.ObjectName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byOwner.Add(owner, append(c.list(owner), child))
}

func (c *creations) forget(owner types.UID) { c.byOwner.Remove(owner) }
