package informer

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/client-go/tools/cache"
)

// Whatever a callback does for one object, others continue, the status names it, and its next version is processed.
func TestFailingCallback(t *testing.T) {
	check := func(o any) error {
		if o.(*Widget).Spec.On {
			return errors.New("poison")
		}
		return nil
	}
	explode := func(o any) {
		if err := check(o); err != nil {
			panic(err)
		}
	}
	for name, install := range map[string]func(*Informer) error{
		"index returns an error": func(i *Informer) error {
			return i.AddIndexers(cache.Indexers{"x": func(o any) ([]string, error) { return nil, check(o) }})
		},
		"index panics": func(i *Informer) error {
			return i.GetIndexer().AddIndexers(cache.Indexers{"x": func(o any) ([]string, error) { explode(o); return nil, nil }})
		},
		"transform returns an error": func(i *Informer) error {
			return i.SetTransform(func(o any) (any, error) { return o, check(o) })
		},
		"transform panics": func(i *Informer) error {
			return i.SetTransform(func(o any) (any, error) { explode(o); return o, nil })
		},
		"handler panics": func(i *Informer) error {
			_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: explode})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAPI(t, func(int) string { return widgetList(10, widget("listed", "l", 9, `{"on":true}`)) })
			i, err := New[*Widget](a.config(), widgets, Options{})
			if err := errors.Join(err, install(i)); err != nil {
				t.Fatal(err)
			}
			go i.RunWithContext(t.Context())
			named := func(name string) bool {
				s := i.Status()
				return strings.Contains(fmt.Sprint(s.Failed[key(name)], s.Undecodable[key(name)]), "poison")
			}
			a.frames <- event("ADDED", widget("watched", "w", 11, `{"on":true}`)) + event("ADDED", widget("good", "g", 12, validSpec))
			eventually(t, "the other object", func() bool { _, err := typed[*Widget]{i}.Get(key("good")); return err == nil })
			eventually(t, "both to be named", func() bool { return named("listed") && named("watched") })
			a.frames <- event("MODIFIED", widget("listed", "l", 13, validSpec)) + event("DELETED", widget("watched", "w", 14, `{"on":true}`))
			eventually(t, "neither to be named", func() bool { return !named("listed") && !named("watched") })
		})
	}
}

func TestWrappedHandlerReceivesUndecodable(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10, widget("a", "u", 9, `{"deep":"x","timeout":"1"}`)) })
	f, added := NewFactory(a.config()), make(chan *Widget, 1)
	Namespaced[*Widget](f, widgets, Options{}).AddEventHandler(cache.FilteringResourceEventHandler{
		FilterFunc: func(o any) bool { return o.(*Widget).UID == "u" },
		Handler:    cache.ResourceEventHandlerFuncs{AddFunc: func(o any) { added <- o.(*Widget) }},
	})
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the handler", func() bool { return len(added) > 0 })
	if o := <-added; o.Name != "a" || o.Spec.Deep != "" || o.Annotations["steadwatch.tejo.dev/undecodable"] == "" {
		t.Errorf("want only metadata, got %+v", o)
	}
}

// Without its kind and conditions, reporting on the object would drop the Event and other writers' conditions.
func TestFailedTransformKeepsKindAndConditions(t *testing.T) {
	a := newAPI(t, func(int) string {
		return widgetList(10, widget("a", "u", 9, `{},"status":{"conditions":[{"type":"Ready"}]}`))
	})
	i := start[*Widget](t, a.config(), widgets, Options{Transform: func(Object) { panic("x") }})
	eventually(t, "sync", i.HasSynced)
	if u := i.Status().Undecodable[key("a")]; u.Kind != "Widget" || len(u.Conditions) != 1 {
		t.Errorf("%#v", u)
	}
}
