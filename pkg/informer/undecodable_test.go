package informer

import (
	"errors"
	"testing"
	"time"

	"k8s.io/client-go/tools/cache"
)

// However the fix arrives, Get goes from the error straight to the fixed version, before handlers are notified.
func TestUndecodableIsFixed(t *testing.T) {
	for name, c := range map[string]struct {
		frame   string
		version int
	}{
		"watch":         {event("MODIFIED", widget("a", "u", 12, `{"timeout":"7s"}`)), 12},
		"list":          {expired, 12},
		"etcd restored": {expired, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAPI(t, func(n int) string {
				if n == 1 {
					return widgetList(10, widget("a", "u", 9, validSpec))
				}
				return widgetList(c.version, widget("a", "u", c.version, `{"timeout":"7s"}`))
			})
			informer, _ := New[*Widget](a.config(), widgets, Options{})
			i := typed[*Widget]{informer}
			_ = i.sharedIndexInformer.SetTransform(func(o any) (any, error) { // between the decoder and the store
				time.Sleep(100 * time.Millisecond)
				return o, nil
			})
			seen := make(chan error, 10)
			i.onChange(func(key cache.ObjectName) { _, err := i.Get(key); seen <- err })
			go i.RunWithContext(t.Context())
			<-seen
			a.frames <- event("MODIFIED", widget("a", "u", 11, invalidSpec))
			<-seen
			a.frames <- c.frame
			eventually(t, "the fix", func() bool {
				o, err := i.Get(key("a"))
				if err == nil && o.ResourceVersion == "9" || err != nil && !errors.As(err, new(*UndecodableError)) {
					t.Fatal(o, err)
				}
				return err == nil
			})
			if err := <-seen; err != nil || len(i.Status().Undecodable) > 0 {
				t.Error(err, i.Status())
			}
		})
	}
}
