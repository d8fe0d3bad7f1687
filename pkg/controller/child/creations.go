package child

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/lru"
)

// rememberedOwners is the number of owners whose creations a Set remembers.
const rememberedOwners = 1000

// creations records the children that were created for an owner since the owner was last confirmed.
// It keeps the records of the most recent owners.
type creations struct {
	mu      sync.Mutex // makes add atomic; byOwner has a lock of its own
	byOwner *lru.Cache // from types.UID to []cache.ObjectName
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
