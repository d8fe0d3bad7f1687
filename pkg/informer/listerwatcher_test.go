package informer_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestListerWatcherFeedsAReflectorOfYourOwn(t *testing.T) {
	configMap := func(name, data string) string {
		return fmt.Sprintf(`{"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": %q, "resourceVersion": "1"}, "data": %s}`,
			name, data)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Query().Get("watch") != "true" {
			fmt.Fprintf(w, `{"kind": "ConfigMapList", "apiVersion": "v1", "metadata": {"resourceVersion": "1"}, "items": [%s, %s]}`,
				configMap("bad", `"text"`), configMap("listed", "{}"))
			return
		}
		fmt.Fprintf(w, `{"type": "ADDED", "object": %s}`+"\n", configMap("watched", "{}"))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)

	resource := corev1.SchemeGroupVersion.WithResource("configmaps")
	listerWatcher, err := informer.NewListerWatcher[*corev1.ConfigMap](&rest.Config{Host: server.URL}, resource, informer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	store := cache.NewStore(cache.MetaNamespaceKeyFunc)
	var running sync.WaitGroup
	running.Go(func() { cache.NewReflector(listerWatcher, nil, store, 0).RunWithContext(t.Context()) })
	t.Cleanup(running.Wait)

	for key, want := range map[string]string{"bad": "*informer.UndecodableError", "listed": "*v1.ConfigMap", "watched": "*v1.ConfigMap"} {
		poll.Eventually(t, key, func() error {
			item, _, err := store.GetByKey(key)
			if err != nil {
				return err
			}
			if got := fmt.Sprintf("%T", item); got != want {
				return fmt.Errorf("got a %s, want a %s", got, want)
			}
			return nil
		})
	}
}
