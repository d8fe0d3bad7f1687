package child

import (
	"slices"
	"strconv"
	"testing"

	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/lru"
)

// Each creation looks up the remembered children, so without a limit the cost would be quadratic.
func TestOnlyTheLatestCreationsAreRemembered(t *testing.T) {
	created := creations{byOwner: lru.New(rememberedOwners)}
	var all []cache.ObjectName
	for n := range 3 * rememberedCreations {
		all = append(all, cache.NewObjectName("prod", strconv.Itoa(n)))
		created.add("owner-uid", all[n])
	}
	if got, want := created.list("owner-uid"), all[2*rememberedCreations:]; !slices.Equal(got, want) {
		t.Errorf("got the children %v, want %v", got, want)
	}
}
