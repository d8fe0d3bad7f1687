package sweep

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// startup is the number of the step before the first one, in which the controller starts.
const startup = -1

// writeID identifies a write across runs. Its position among all writes would not, because their
// number and their order vary.
type writeID struct {
	step        int
	verb        string // This is create, update or delete.
	resource    string // For example, deployments.apps.
	object      string // The normalized name, such as Deployment/web.
	subresource string
	nth         int // This counts the writes that agree in all other fields, from 1.
}

func (id writeID) String() string {
	return strings.TrimSpace(id.verb + " " + id.object + " " + id.subresource)
}

// write is a request of the controller that has changed something.
type write struct {
	writeID
	// stored is the object as it was created or updated, or before it was deleted. It is nil for
	// the deletion of a collection.
	stored        *unstructured.Unstructured
	paths         []string // The fields that an update has changed.
	deletedNames  []string // The names of the objects that the deletion of a collection has deleted.
	isRollout     bool
	changesStatus bool
}

// readID identifies a GET or a LIST across runs.
type readID struct {
	step int
	verb string // This is get or list.
	// description holds the resource and the normalized name, followed by the subresource or the selectors.
	description string
}

func (id readID) String() string { return id.verb + " " + id.description }

// requestLog records what the controller of a run has read and written. It is safe for concurrent use.
type requestLog struct {
	mu      sync.Mutex
	step    int // The latest step that has begun.
	writes  []write
	reads   []readID         // Each distinct read, in order.
	listed  sets.Set[string] // The resources that the running instance has listed or watched.
	watched sets.Set[string] // The resources that any instance has watched.
}

func newRequestLog() *requestLog {
	return &requestLog{step: startup, listed: sets.New[string](), watched: sets.New[string]()}
}

func (l *requestLog) startStep(step int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.step = step
}

// nextID returns the ID that a write would get if it were added now.
func (l *requestLog) nextID(id writeID) writeID {
	l.mu.Lock()
	defer l.mu.Unlock()
	id.step, id.nth = l.step, 1
	for _, earlier := range l.writes {
		if earlier.writeID == id {
			id.nth++
		}
	}
	return id
}

// addWrite records a write whose ID is from nextID.
func (l *requestLog) addWrite(w write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, w)
}

// addRead records a read in the current step, and returns its ID.
func (l *requestLog) addRead(verb, description string) readID {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := readID{l.step, verb, description}
	if !slices.Contains(l.reads, id) {
		l.reads = append(l.reads, id)
	}
	return id
}

// addListed records that the running instance has listed or watched a resource successfully.
func (l *requestLog) addListed(resource string, isWatch bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.listed.Insert(resource)
	if isWatch {
		l.watched.Insert(resource)
	}
}

// clearListed is called when an instance has ended.
func (l *requestLog) clearListed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.listed.Clear()
}

// requests is a copy of a requestLog.
type requests struct {
	writes          []write
	reads           []readID
	listed, watched sets.Set[string]
}

func (l *requestLog) snapshot() requests {
	l.mu.Lock()
	defer l.mu.Unlock()
	return requests{slices.Clone(l.writes), slices.Clone(l.reads), l.listed.Clone(), l.watched.Clone()}
}

// objectsWithStatusWrites returns the names of the objects whose status the controller has written.
func (r requests) objectsWithStatusWrites() map[string]bool {
	objects := map[string]bool{}
	for _, w := range r.writes {
		objects[w.object] = objects[w.object] || w.changesStatus
	}
	return objects
}

// counts returns how often the controller has created, deleted and rolled out each object.
//
// It leaves out a child that was created for a deleted owner. Any controller with a stale cache does
// that, and the garbage collector removes the child.
func (r requests) counts(h history) map[compare.Field]int {
	counts, garbage := map[compare.Field]int{}, sets.New[types.UID]()
	for _, w := range r.writes {
		for _, member := range w.deletedNames {
			counts[compare.Field{Object: member, Path: compare.Deletions}]++
		}
		switch {
		case w.stored == nil || garbage.Has(w.stored.GetUID()):
		case w.verb == "create" && h.hadDeletedOwner(w.stored):
			garbage.Insert(w.stored.GetUID())
		case w.verb == "create":
			counts[compare.Field{Object: w.object, Path: compare.Creations}]++
		case w.verb == "delete":
			counts[compare.Field{Object: w.object, Path: compare.Deletions}]++
		case w.isRollout:
			counts[compare.Field{Object: w.object, Path: compare.Rollouts}]++
		}
	}
	return counts
}

// describeLastWrite returns the end of a sentence about the latest write, or "" if there is none.
func (r requests) describeLastWrite() string {
	if len(r.writes) == 0 {
		return ""
	}
	last := r.writes[len(r.writes)-1]
	return fmt.Sprint("; its last write is ", describeWrite(last.verb+" "+last.object, last.paths))
}
