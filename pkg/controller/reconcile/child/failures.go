package child

import (
	"cmp"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/lru"
)

// failures records the children for which Apply or Create has failed. Such a child is missing from
// the children that the caller passes to Prune, although the owner still wants it. Only the most
// recently used owners are kept.
type failures struct {
	mu      sync.Mutex
	byOwner *lru.Cache // maps an ownerGeneration to a sets.Set[cache.ObjectName]
}

// ownerGeneration identifies one spec of an owner. A failure says nothing about the children that
// another spec wants.
type ownerGeneration struct {
	uid        types.UID
	generation int64
}

func generationOf(owner metav1.Object) ownerGeneration {
	return ownerGeneration{owner.GetUID(), owner.GetGeneration()}
}

// record records the result of writing a child. A nil err clears an earlier failure of the same
// child. Children that use generateName cannot be told apart, so their failures are not cleared.
func (f *failures) record(owner metav1.Object, child cache.ObjectName, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	value, found := f.byOwner.Get(generationOf(owner))
	switch {
	case err == nil && found && child.Name != "":
		value.(sets.Set[cache.ObjectName]).Delete(child)
	case err != nil && found:
		value.(sets.Set[cache.ObjectName]).Insert(child)
	case err != nil:
		f.byOwner.Add(generationOf(owner), sets.New(child))
	}
}

// take returns the names of the children that have failed for owner, and forgets them.
func (f *failures) take(owner metav1.Object) sets.Set[cache.ObjectName] {
	f.mu.Lock()
	defer f.mu.Unlock()
	value, _ := f.byOwner.Get(generationOf(owner))
	f.byOwner.Remove(generationOf(owner))
	failed, _ := value.(sets.Set[cache.ObjectName])
	return failed
}

// describeOneOf returns the name of one failed child, for an error message. It picks the first name
// in alphabetical order, so that the message does not change between reconciles.
func describeOneOf(failed sets.Set[cache.ObjectName]) string {
	first := slices.MinFunc(failed.UnsortedList(), func(a, b cache.ObjectName) int { return cmp.Compare(a.Name, b.Name) })
	return cmp.Or(first.Name, "another child")
}
