package shared

import (
	"fmt"
	"testing"
)

// BenchmarkWrite measures a write that affects one informer, in a Factory with many informers for
// other namespaces and resources.
func BenchmarkWrite(b *testing.B) {
	for _, informers := range []int{10, 2000} {
		b.Run(fmt.Sprint("informers=", informers), func(b *testing.B) {
			f := NewFactory(newFakeServer("").config(), FactoryOptions{})
			scope := f.NewScope(b.Context())
			Namespaced[*Widget](scope, widgetResource, Options{Namespace: "n"})
			for n := 1; n < informers; n++ {
				resource := widgetResource
				if n%2 == 0 {
					resource.Resource = fmt.Sprint("kind", n)
				}
				Namespaced[*Widget](scope, resource, Options{Namespace: fmt.Sprint("team-", n)})
			}
			b.ReportAllocs()
			for b.Loop() {
				create(b, f, "widgets", widget("a", "u", 11))
			}
		})
	}
}
