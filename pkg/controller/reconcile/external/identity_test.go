package external_test

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/external"
)

var disks = schema.GroupResource{Group: "example.com", Resource: "disks"}

// Resources in users' systems carry this value, so no release may change it.
func TestIdentityIsStable(t *testing.T) {
	const want = "prod-9f00690d363126663ae0d8535e0852ff"
	if got := external.Identity("prod", disks, cache.NewObjectName("shop", "data")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIdentitiesAreDistinctLabels(t *testing.T) {
	long := strings.Repeat("x", 250)
	seen := map[string]bool{}
	for _, identity := range []string{
		external.Identity("prod", disks, cache.NewObjectName("a-b", "c")),
		external.Identity("prod", disks, cache.NewObjectName("a", "b-c")),
		external.Identity("prod", disks, cache.NewObjectName("", "a-b-c")),
		external.Identity("staging", disks, cache.NewObjectName("a", "b-c")),
		external.Identity("prod", schema.GroupResource{Group: "other.com", Resource: "disks"}, cache.NewObjectName("a", "b-c")),
		external.Identity(long[:30], disks, cache.NewObjectName("a", long+"1")),
		external.Identity(long[:30], disks, cache.NewObjectName("a", long+"2")),
	} {
		if problems := validation.IsDNS1123Label(identity); seen[identity] || len(problems) > 0 {
			t.Errorf("got %q with the problems %q, want a DNS label that no other object has", identity, problems)
		}
		seen[identity] = true
	}
}
