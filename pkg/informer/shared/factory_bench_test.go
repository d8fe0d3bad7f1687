package shared

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// BenchmarkWrite measures a write that affects one informer, in a Factory with many informers for
// other namespaces and resources.
func BenchmarkWrite(b *testing.B) {
	echo := roundtrip.Func(func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusCreated, Header: http.Header{"Content-Type": {"application/json"}}, Body: r.Body}, nil
	})
	written := widget("a")
	written.SetResourceVersion("11")
	for _, informers := range []int{10, 2000} {
		b.Run(fmt.Sprint("informers=", informers), func(b *testing.B) {
			f := NewFactory(testapi.Config(echo), FactoryOptions{})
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
				create(b, f, "widgets", written)
			}
		})
	}
}
