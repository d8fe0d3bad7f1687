package informer

import (
	"fmt"
	"net/http"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// patchWidget patches the Widget n/name, and makes server respond with the given Widget.
func patchWidget(t *testing.T, config *rest.Config, server *fakeServer, name, response string) {
	t.Helper()
	server.intercept(respondWith(http.StatusOK, response, writeRequest))
	_, err := dynamic.NewForConfigOrDie(config).Resource(widgets).Namespace("n").
		Patch(t.Context(), name, types.MergePatchType, []byte("{}"), metav1.PatchOptions{})
	testapi.CheckError(t, "Patch", err, "")
}

// The configs differ only in Dial. Both clusters have an object with the same UID, as after a restore from one backup.
func TestClustersWithTheSameHostStayApart(t *testing.T) {
	for _, westHasInformer := range []bool{true, false} {
		testapi.RunInBubble(t, fmt.Sprint("west has an informer: ", westHasInformer), func(t *testing.T) {
			list := always(widgetList(10, widget("a", "u", 9, validSpec)))
			eastServer, westServer := newFakeServer(t, list), newFakeServer(t, list)
			eastConfig, westConfig := eastServer.config(), westServer.config()
			westConfig.Host = eastConfig.Host
			monitor := &Monitor{}
			east := startWidgetInformer(t, eastConfig, Options{Monitor: monitor})
			toWest := monitor.ReadYourWrites(westConfig)
			if westHasInformer {
				west := startWidgetInformer(t, westConfig, Options{Monitor: monitor})
				defer west.wantObject("b", "version 12")
			}

			patchWidget(t, toWest, westServer, "a", widget("a", "u", 11, validSpec))
			patchWidget(t, toWest, westServer, "b", widget("b", "v", 12, validSpec))
			westServer.intercept(respondWith(http.StatusOK, success, writeRequest))
			err := dynamic.NewForConfigOrDie(toWest).Resource(widgets).Namespace("n").Delete(t.Context(), "a", metav1.DeleteOptions{})
			testapi.CheckError(t, "Delete", err, "")

			east.wantObject("a", "version 9")
			east.wantObject("b", notFound)
			if east.mustGet("a").DeletionTimestamp != nil {
				t.Error("got a deletionTimestamp in the other cluster, want none")
			}
		})
	}
}

func TestWritesToTheOwnClusterCostAtMostOneRead(t *testing.T) {
	for name, c := range map[string]struct {
		forInformers func(argument, result *rest.Config) *rest.Config
		wantReads    int
	}{
		"the argument": {forInformers: func(argument, _ *rest.Config) *rest.Config { return argument }},
		"the result":   {forInformers: func(_, result *rest.Config) *rest.Config { return result }},
		"a copy":       {forInformers: func(argument, _ *rest.Config) *rest.Config { return rest.CopyConfig(argument) }, wantReads: 1},
	} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, firstThen(widgetList(10), widgetList(11, widget("a", "u", 11, validSpec))))
			config, monitor := server.config(), &Monitor{}
			wrapped := monitor.ReadYourWrites(config)
			i := startWidgetInformer(t, c.forInformers(config, wrapped), Options{Monitor: monitor})

			for version := 11; version < 15; version++ {
				patchWidget(t, wrapped, server, "a", widget("a", "u", version, validSpec))
				i.wantObject("a", fmt.Sprint("version ", version))
			}

			server.wantRequests(listRequest, 1+c.wantReads)
		})
	}
}
