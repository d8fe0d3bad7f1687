package explain

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/tools/cache"
)

func TestAFindingStaysUntilAQueryRefutesIt(t *testing.T) {
	for name, test := range map[string]struct {
		path     string
		response any
		want     verdict
	}{
		"the list of pods times out":       {podsPath, noResponse{}, blocked},
		"the list of pods is forbidden":    {podsPath, errForbidden, blocked},
		"the read of the object times out": {webPath, noResponse{}, blocked},
		"the pod has gone":                 {podsPath, podList(), progressing},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := webApp("web", notReady, isTrue("Progressing"))
				f := start(t, setup{cached: []any{app}, live: map[string]any{webPath: app, podsPath: podList(pod("web-1", unschedulable))}})
				f.explainWeb(t)
				f.server.responses[test.path] = test.response

				explained := f.explainWeb(t).Verdict
				listed := getJSON[pageData](t, f.handler, "/debug/pipeline").Objects[0].Verdict

				if explained != test.want || listed != test.want {
					t.Errorf("got %s from explain and %s on the page, want %s", explained, listed, test.want)
				}
			})
		})
	}
}

func TestAReadRefutesAStaleCacheAlthoughTheListOfPodsFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app, old, other := webApp("web", ready), webApp("web", ready), webApp("other", ready)
		old.ResourceVersion = "4"
		f := start(t, setup{cached: []any{other, old}, live: map[string]any{webPath: app}})
		f.server.list = []any{other, app}
		// The watch catches up after the comparison, while the request waits for the pods of the other object.
		f.server.responses[podsPath] = func() any {
			if err := json.NewEncoder(f.server.watch.Load()).Encode(map[string]any{"type": "MODIFIED", "object": app}); err != nil {
				t.Error(err)
			}
			return noResponse{}
		}
		texts := f.explainMany(t, "text", []subject{{cache.MetaObjectToName(app), "5", true}, {cache.MetaObjectToName(other), "5", true}})
		if !strings.Contains(texts[0], "it has missed the latest change") {
			t.Fatalf("got\n%s\nwant a missed change", texts[0])
		}
		f.server.responses[podsPath] = errForbidden

		explained := f.explainWeb(t)
		listed := getJSON[pageData](t, f.handler, "/debug/pipeline").Verdicts

		if explained.Verdict != converged || listed[converged] != 2 {
			t.Errorf("got\n%s\nand the verdicts %v on the page, want converged", explained, listed)
		}
	})
}

func TestHealthyObjectsDoNotDisplaceAFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := webApp("web", notReady, isTrue("Progressing"))
		s := setup{cached: []any{app}, live: map[string]any{webPath: app, podsPath: podList(pod("web-1", unschedulable))}}
		var healthy []subject
		for n := range maxLiveResults {
			other := webApp(fmt.Sprint("other-", n), ready)
			other.Status.Selector = ""
			s.cached = append(s.cached, other)
			healthy = append(healthy, subject{ObjectName: cache.MetaObjectToName(other), ResourceVersion: other.ResourceVersion})
		}
		f := start(t, s)
		f.explainWeb(t)

		f.explainMany(t, "text", healthy)

		if got := getJSON[pageData](t, f.handler, "/debug/pipeline").Verdicts; got[blocked] != 1 {
			t.Errorf("got the verdicts %v, want one blocked object", got)
		}
	})
}
