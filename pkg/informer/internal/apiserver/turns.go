package apiserver

import (
	"slices"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/ondemand"
)

// probeTurns lets the Clients of one Connection take turns to probe. A Client has a goroutine only
// during its turn.
type probeTurns struct {
	mu      sync.Mutex
	waiting []*prober // in the order of their next turns
	isTaken bool
}

// prober represents one Client in probeTurns.
type prober struct {
	turn        ondemand.Task // must end each call with probeTurns.pass
	isForbidden func() bool
}

// join adds a prober, which gets the turn if no other prober has it.
func (t *probeTurns) join(p *prober) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = append(t.waiting, p)
	if !t.isTaken {
		t.startNext()
	}
}

// pass ends the turn of p.
func (t *probeTurns) pass(p *prober) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = append(t.waiting, p)
	t.startNext()
}

// startNext gives the turn to the first prober that is not forbidden, or to the first prober if all
// are forbidden. It drops the probers that have stopped. The caller must hold t.mu.
func (t *probeTurns) startNext() {
	for t.isTaken = false; !t.isTaken && len(t.waiting) > 0; {
		n := max(slices.IndexFunc(t.waiting, func(p *prober) bool { return !p.isForbidden() }), 0)
		t.isTaken = t.waiting[n].turn.Request()
		t.waiting = slices.Delete(t.waiting, n, n+1)
	}
}
