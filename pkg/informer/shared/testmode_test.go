package shared

import (
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/internal/testmode"
)

// unstartedFactory returns a Factory as a program creates it. The Factory sends no request.
func unstartedFactory() *Factory {
	return NewFactory(&rest.Config{Host: "https://cluster.invalid"}, FactoryOptions{})
}

// wantEmptyReads checks the errors of reading an empty cache.
func wantEmptyReads(t *testing.T, widgets *Informer[*Widget], wantGet, wantList string) {
	t.Helper()
	_, err := widgets.Get(cache.NewObjectName("a", "x"))
	testapi.CheckError(t, "Get", err, wantGet)
	_, err = widgets.List("a", nil)
	testapi.CheckError(t, "List", err, wantList)
}

func TestReadBeforeStartFailsUntilATestWritesToAnyCache(t *testing.T) {
	o := configMap("a", "x", "1")
	for name, write := range map[string]func(*Informer[*corev1.ConfigMap]) error{
		"Add":                     func(i *Informer[*corev1.ConfigMap]) error { return i.GetIndexer().Add(o) },
		"Delete":                  func(i *Informer[*corev1.ConfigMap]) error { return i.GetIndexer().Delete(o) },
		"Replace with nothing":    func(i *Informer[*corev1.ConfigMap]) error { return i.GetIndexer().Replace(nil, "") },
		"the underlying informer": func(i *Informer[*corev1.ConfigMap]) error { return i.Informers()[0].GetStore().Add(o) },
	} {
		t.Run(name, func(t *testing.T) {
			configMaps := Namespaced[*corev1.ConfigMap](unstartedFactory().NewScope(t.Context()),
				corev1.SchemeGroupVersion.WithResource("configmaps"), Options{})
			local := Namespaced[*Widget](configMaps.Scope(), widgetResource, Options{})
			remote := Namespaced[*Widget](configMaps.Scope().In(unstartedFactory()), widgetResource, Options{})
			unrelated := Namespaced[*Widget](unstartedFactory().NewScope(t.Context()), widgetResource, Options{})
			wantEmptyReads(t, local, "has not started", "has not started")
			wantEmptyReads(t, remote, "has not started", "has not started")

			testapi.CheckError(t, "the write", write(configMaps), "")

			wantEmptyReads(t, local, "not found", "")
			wantEmptyReads(t, remote, "not found", "")
			wantEmptyReads(t, unrelated, "has not started", "has not started")
		})
	}
}

func TestCachesWithTheEmptyConfigCanStayEmpty(t *testing.T) {
	scope := NewFactory(&rest.Config{}, FactoryOptions{}).NewScope(t.Context())
	wantEmptyReads(t, Namespaced[*Widget](scope, widgetResource, Options{}), "not found", "")
}

// Some programs store the response to a write in the cache.
func TestRunningInformerIsNeverInTestMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scope := runningFactory(t, serverWith(t), FactoryOptions{}).NewScope(t.Context())
		widgets := Namespaced[*Widget](scope, widgetResource, Options{})
		remote := Namespaced[*Widget](scope.In(unstartedFactory()), widgetResource, Options{})

		testapi.CheckError(t, "Update", widgets.GetIndexer().Update(&Widget{}), "")

		wantEmptyReads(t, remote, "has not started", "has not started")
		scope.Factory().testSwitch.TurnOn() // as after a write before Start
		if testmode.IsOn(widgets.GetIndexer()) {
			t.Error("a running informer is in test mode")
		}
	})
}
