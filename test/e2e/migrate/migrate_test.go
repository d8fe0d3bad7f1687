package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

type operators map[string]func(environment) (operator, error)

var (
	typedOperators = operators{
		"controller-runtime": withControllerRuntime,
		"generated factory":  withGeneratedFactory,
		"no factory":         withoutFactory,
	}
	untypedOperators = operators{"dynamic factory": withDynamicFactory, "metadata factory": withMetadataFactory}
)

// run runs a test for each of the operators, in parallel.
func (all operators) run(t *testing.T, test func(*fixture, func(environment) (operator, error))) {
	t.Parallel()
	for name, newOperator := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t), newOperator)
		})
	}
}

// The object is there before the start, so no replica has a last good version.
func TestUndecodableObjectIsReported(t *testing.T) {
	typedOperators.run(t, func(f *fixture, newOperator func(environment) (operator, error)) {
		f.storeFoo("good", "1")
		f.storeFoo("bad", `"many"`)

		p, replica := f.start(newOperator), f.start(newOperator)

		for _, p := range []process{p, replica} {
			f.waitForMetric(p, "stale", "0")
			f.waitForMetric(p, "undecodable_objects", "1")
		}
		if _, err := p.completeList(f.Context()); !informer.IsUndecodable(err) {
			f.Errorf("got the error %v for the list, want an UndecodableError", err)
		}

		event := f.waitForOneEvent()
		want := corev1.ObjectReference{
			APIVersion:      "example.com/v1",
			Kind:            "Foo",
			Namespace:       f.namespace,
			Name:            "bad",
			UID:             "bad",
			ResourceVersion: event.InvolvedObject.ResourceVersion,
		}
		if diff := cmp.Diff(want, event.InvolvedObject); diff != "" {
			f.Errorf("the Event's object (-want +got):\n%s", diff)
		}
		got := fmt.Sprint(event.Type, " ", event.Reason, " ", event.Source.Component, ": ", event.Message)
		parts := []string{`Warning Undecodable my-operator: /spec/replicas is "many"`, "To fix it: kubectl patch foos.v1.example.com bad"}
		for _, want := range parts {
			if !strings.Contains(got, want) {
				f.Errorf("got the Event %q, want it to contain %q", got, want)
			}
		}

		f.storeFoo("bad", "2")
		f.waitForMetric(p, "undecodable_objects", "0")
		f.waitForList(p, "bad", "good")
		_, err := p.completeList(f.Context())
		f.must(err)
		f.waitForOneEvent() // only one, although two replicas have seen the object
	})
}

// This test waits for the default idle timeout of 65 seconds.
func TestSilentWatchIsCounted(t *testing.T) {
	all := maps.Clone(typedOperators)
	maps.Copy(all, untypedOperators)
	all.run(t, func(f *fixture, newOperator func(environment) (operator, error)) {
		p := f.start(newOperator)
		f.waitForMetric(p, "stale", "0")
		f.storeFoo("early", "1") // only an open watch can deliver it
		f.waitForList(p, "early")
		f.waitForMetric(p, "silent_watches_total", "0")

		f.proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, OpenWatchesOnly: true, Freeze: true})
		f.storeFoo("late", "1")

		f.waitForList(p, "early", "late")
		f.waitForMetric(p, "silent_watches_total", "1")
		f.waitForMetric(p, "forced_relists_total", "0")
	})
}

func (f *fixture) waitForList(p process, want ...string) {
	f.Helper()
	poll.Eventually(f, "the list of Foos", func() error {
		got, err := p.list(f.Context())
		if err != nil {
			return err
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func (f *fixture) waitForOneEvent() (event corev1.Event) {
	f.Helper()
	client := kubernetes.NewForConfigOrDie(f.control.Config()).CoreV1().Events(f.namespace)
	poll.Eventually(f, "an Event", func() error {
		events, err := client.List(f.Context(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		if len(events.Items) != 1 {
			return fmt.Errorf("got %d Events, want 1", len(events.Items))
		}
		event = events.Items[0]
		return nil
	})
	return event
}
