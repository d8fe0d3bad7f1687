package explain

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// Libraries such as expvar register handlers in this way. The debug server must not serve them.
func init() { http.HandleFunc("/debug/unrelated", func(http.ResponseWriter, *http.Request) {}) }

func TestStatusCodes(t *testing.T) {
	const (
		html = "text/html"
		text = "text/plain"
		json = "application/json"
	)
	tests := []struct {
		name         string
		method, path string
		wantCode     int
		wantType     string
	}{
		{name: "the page", method: "GET", path: "/", wantCode: 200, wantType: html},
		{name: "a script", method: "GET", path: "/page/main.js", wantCode: 200, wantType: "text/javascript"},
		{name: "a missing script", method: "GET", path: "/page/none.js", wantCode: 404, wantType: text},
		{name: "explain", method: "GET", path: "/debug/explain?key=prod/web", wantCode: 200, wantType: text},
		{
			name:     "explain as JSON",
			method:   "GET",
			path:     "/debug/explain?key=prod/web&format=json",
			wantCode: 200,
			wantType: json,
		},
		{
			name:     "explain an object that does not exist",
			method:   "GET",
			path:     "/debug/explain?key=prod/missing",
			wantCode: 200,
			wantType: text,
		},
		{name: "explain without a key", method: "GET", path: "/debug/explain", wantCode: 400, wantType: text},
		{
			name:     "explain with a malformed key",
			method:   "GET",
			path:     "/debug/explain?key=a/b/c",
			wantCode: 400,
			wantType: text,
		},
		{
			name:     "explain an unknown kind",
			method:   "GET",
			path:     "/debug/explain?kind=node&key=worker",
			wantCode: 400,
			wantType: text,
		},
		{name: "queue", method: "GET", path: "/debug/queue", wantCode: 200, wantType: text},
		{name: "queue as JSON", method: "GET", path: "/debug/queue?format=json", wantCode: 200, wantType: json},
		{name: "pipeline is always JSON", method: "GET", path: "/debug/pipeline", wantCode: 200, wantType: json},
		{name: "run", method: "POST", path: "/debug/run?key=prod/web", wantCode: 200, wantType: ""},
		{
			name:     "run an object that does not exist",
			method:   "POST",
			path:     "/debug/run?key=prod/missing",
			wantCode: 404,
			wantType: text,
		},
		{name: "run without a key", method: "POST", path: "/debug/run", wantCode: 400, wantType: text},
		{name: "run by GET", method: "GET", path: "/debug/run?key=prod/web", wantCode: 405, wantType: text},
		{name: "a handler of the default mux", method: "GET", path: "/debug/unrelated", wantCode: 404, wantType: text},
		{name: "an unknown path", method: "GET", path: "/metrics", wantCode: 404, wantType: text},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := webApp("web", ready)
				f := start(t, setup{cached: []any{app}, live: map[string]any{webPath: app}})

				response := serve(f.handler, test.method, test.path)

				gotType, _, _ := strings.Cut(response.Header().Get("Content-Type"), ";")
				if response.Code != test.wantCode || gotType != test.wantType {
					t.Errorf("got status %d with %q, want %d with %q",
						response.Code, gotType, test.wantCode, test.wantType)
				}
			})
		})
	}
}

func TestRequestsFromOtherSitesAreRejected(t *testing.T) {
	handler := newHandler(t, &rest.Config{}, nil)
	tests := []struct {
		name        string
		method, url string
		header      http.Header
		wantCode    int
	}{
		{name: "localhost", method: "GET", url: "http://localhost:8082/debug/queue", wantCode: 200},
		{name: "IPv4 address", method: "GET", url: "http://127.0.0.1:8082/debug/queue", wantCode: 200},
		{name: "IPv6 address", method: "GET", url: "http://[::1]:8082/debug/queue", wantCode: 200},
		{name: "DNS rebinding", method: "GET", url: "http://attacker.example:8082/debug/queue", wantCode: 403},
		{
			name:     "from the page itself",
			method:   "GET",
			url:      "http://localhost/debug/queue",
			header:   http.Header{"Sec-Fetch-Site": {"same-origin"}},
			wantCode: 200,
		},
		{
			name:     "from another port",
			method:   "GET",
			url:      "http://localhost/debug/queue",
			header:   http.Header{"Sec-Fetch-Site": {"same-site"}},
			wantCode: 403,
		},
		{
			name:     "from another site",
			method:   "GET",
			url:      "http://localhost/debug/queue",
			header:   http.Header{"Sec-Fetch-Site": {"cross-site"}},
			wantCode: 403,
		},
		{
			name:     "a link to the page",
			method:   "GET",
			url:      "http://localhost/",
			header:   http.Header{"Sec-Fetch-Site": {"cross-site"}},
			wantCode: 200,
		},
		{
			name:     "POST from another origin",
			method:   "POST",
			url:      "http://localhost/debug/run",
			header:   http.Header{"Origin": {"http://attacker.example"}},
			wantCode: 403,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			request, response := httptest.NewRequest(test.method, test.url, nil), httptest.NewRecorder()
			request.Header = test.header

			handler.ServeHTTP(response, request)

			if response.Code != test.wantCode {
				t.Errorf("got status %d, want %d", response.Code, test.wantCode)
			}
		})
	}
}

// pageData holds the fields of /debug/pipeline that the tests read.
type pageData struct {
	Kind     string
	Verdicts map[verdict]int
	Objects  []diagnosis
}

func (p pageData) keys() (keys []string) {
	for _, d := range p.Objects {
		keys = append(keys, d.Key)
	}
	return keys
}

func TestKindSelectsTheController(t *testing.T) {
	var controllers []Target
	for n, name := range []string{"proxies.example.com", "services.example.com", "services", "podtemplates", "pods"} {
		resource := schema.ParseGroupResource(name).WithVersion("v1")
		controllers = append(controllers, Target{Resource: resource, Queue: newQueue(t, fmt.Sprint("queue-", n))})
	}
	handler := newHandler(t, &rest.Config{}, nil, controllers...)
	tests := []struct{ name, kind, want string }{
		{"the default is the first", "", "proxies.example.com"},
		{"singular in -y", "proxy", "proxies.example.com"},
		{"upper case", "Proxies", "proxies.example.com"},
		{"with the group", "services.example.com", "services.example.com"},
		{"an exact match outranks a prefix", "services", "services"},
		{"the name of the controller", "queue-3", "podtemplates"},
		{"the shortest resource with the prefix", "pod", "pods"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := getJSON[pageData](t, handler, "/debug/pipeline?kind="+test.kind).Kind; got != test.want {
				t.Errorf("kind=%s selects %s, want %s", test.kind, got, test.want)
			}
		})
	}
	t.Run("an unknown kind", func(t *testing.T) {
		response := serve(handler, http.MethodGet, "/debug/pipeline?kind=node")
		const want = `kind="node": want one of [proxies.example.com services.example.com services podtemplates pods]` + "\n"
		if response.Code != http.StatusBadRequest || response.Body.String() != want {
			t.Errorf("got status %d and %q, want 400 and %q", response.Code, response.Body, want)
		}
	})
}

func TestRunEnqueuesAnExistingObjectWithHighPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, setup{cached: []any{webApp("web", ready)}})

		serve(f.handler, http.MethodPost, "/debug/run?key=prod/missing")
		serve(f.handler, http.MethodPost, "/debug/run?key=prod/web")

		entries := f.queue.Entries()
		if len(entries) != 1 || entries[0].Key.Name != "web" || entries[0].Priority != controller.PriorityHigh {
			t.Errorf("got the entries %v, want only prod/web with priority High", entries)
		}
	})
}

func TestPipelineListsTheWorstObjectsFirst(t *testing.T) {
	tests := []struct {
		name, query string
		want        []string
	}{
		{"all", "", []string{"prod/d-blocked", "prod/c-failing", "prod/b-progressing", "prod/a-ready"}},
		{"by verdict", "verdict=retrying", []string{"prod/c-failing"}},
		{"by key, in any case", "find=A-READY", []string{"prod/a-ready"}},
		{"with spaces around", "find=+prod/a-ready+", []string{"prod/a-ready"}},
		{"by type and name", "find=webapp/a-ready", []string{"prod/a-ready"}},
		{"as kubectl prints it", "find=webapp.platform.tejo.dev/a-ready", []string{"prod/a-ready"}},
		{"by another type", "find=pod/a-ready", nil},
		{"by cause", "find=database", []string{"prod/c-failing"}},
		{"by verdict and cause", "verdict=blocked&find=database", nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, setup{cached: []any{
					webApp("a-ready", ready),
					webApp("b-progressing", readyUnknown),
					webApp("c-failing", ready),
					webApp("d-blocked", notReady),
				}})
				f.reconcile(t, "prod", "c-failing", errors.New("the database is down"))

				got := getJSON[pageData](t, f.handler, "/debug/pipeline?"+test.query)

				if diff := cmp.Diff(test.want, got.keys()); diff != "" {
					t.Errorf("objects (-want +got):\n%s", diff)
				}
				wantVerdicts := map[verdict]int{blocked: 1, retrying: 1, progressing: 1, converged: 1}
				if diff := cmp.Diff(wantVerdicts, got.Verdicts); diff != "" {
					t.Errorf("counts, which no filter affects (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestPipelineCountsAllObjectsAndListsTheWorst100(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		untrusted := notReady
		untrusted.Message = "\x1b[2Jcleared"
		cached, wantKeys := []any{webApp("worst", untrusted)}, []string{"prod/worst"}
		for n := range 600 {
			name := fmt.Sprintf("app-%03d", n)
			cached = append(cached, webApp(name, ready))
			wantKeys = append(wantKeys, "prod/"+name)
		}
		f := start(t, setup{cached: cached})

		got := getJSON[pageData](t, f.handler, "/debug/pipeline")

		if diff := cmp.Diff(map[verdict]int{blocked: 1, converged: 600}, got.Verdicts); diff != "" {
			t.Errorf("counts (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(wantKeys[:100], got.keys()); diff != "" {
			t.Fatalf("objects (-want +got):\n%s", diff)
		}
		if got, want := got.Objects[0].Why, `\x1b[2Jcleared`; got != want {
			t.Errorf("got the cause %q, want it escaped as %q", got, want)
		}
	})
}

func TestPipelineAgreesWithAnExplanationUntilTheObjectChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := webApp("web", notReady, isTrue("Progressing"))
		f := start(t, setup{
			cached: []any{app},
			live:   map[string]any{webPath: app, podsPath: podList(pod("web-1", unschedulable))},
		})
		checkVerdict := func(when string, want verdict) {
			t.Helper()
			if got := getJSON[pageData](t, f.handler, "/debug/pipeline").Objects[0].Verdict; got != want {
				t.Errorf("%s: got the verdict %s, want %s", when, got, want)
			}
		}

		checkVerdict("before the pods were examined", progressing)
		f.explainWeb(t)
		checkVerdict("after an explanation", blocked)

		updated := app.DeepCopy()
		updated.ResourceVersion = "6"
		if err := f.informer.GetIndexer().Update(updated); err != nil {
			t.Fatal(err)
		}
		checkVerdict("after an update", progressing)
	})
}

func TestQueueText(t *testing.T) {
	tests := []struct{ name, query, want string }{
		{
			name: "all keys, by state",
			want: `webapps.platform.tejo.dev: 1 processing on 5 workers, 2 queued, 1 delayed
Processing  Normal  prod/running    running for 5s
Queued      High    test/edited     has waited for a worker for 5s
Queued      Low     cluster-scoped  has waited for a worker for 5s
Delayed     Normal  prod/failing    requeued in 55s, or on the next event  first\nsecond
Idle        Normal  prod/invalid    enqueued on the next event             bad schedule
`,
		},
		{
			name:  "one namespace, with the cluster-scoped keys",
			query: "namespace=test",
			want: `webapps.platform.tejo.dev: 0 processing on 5 workers, 2 queued, 0 delayed
Queued  High  test/edited     has waited for a worker for 5s
Queued  Low   cluster-scoped  has waited for a worker for 5s
`,
		},
	}
	trailingSpaces := regexp.MustCompile(`(?m) +$`)
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, setup{})
				f.reconcile(t, "prod", "failing", errors.New("first\nsecond"))
				f.reconcile(t, "prod", "invalid", controller.TerminalError(errors.New("bad schedule")))
				f.queue.Add(cache.NewObjectName("prod", "running"))
				f.queue.Get()
				f.queue.AddWithPriority(cache.NewObjectName("", "cluster-scoped"), controller.PriorityLow)
				f.queue.AddWithPriority(cache.NewObjectName("test", "edited"), controller.PriorityHigh)
				time.Sleep(5 * time.Second)

				text := serve(f.handler, http.MethodGet, "/debug/queue?"+test.query).Body.String()

				keys, _, _ := strings.Cut(text, "Worker time")
				if diff := cmp.Diff(test.want, trailingSpaces.ReplaceAllString(keys, "")); diff != "" {
					t.Errorf("text (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestQueueCountsAllKeysAndLists20OfEachPriority(t *testing.T) {
	q := newQueue(t, "webapp")
	for n := range 50 {
		q.AddWithPriority(cache.NewObjectName("prod", fmt.Sprint("listed-", n)), controller.PriorityLow)
		q.AddWithPriority(cache.NewObjectName("prod", fmt.Sprint("edited-", n)), controller.PriorityHigh)
	}
	handler := newHandler(t, &rest.Config{}, nil, Target{Resource: webAppResource, Queue: q})
	type summary struct {
		Count   map[string]int
		Entries []struct{ Priority string }
	}

	got := getJSON[[]summary](t, handler, "/debug/queue?format=json")[0]

	if diff := cmp.Diff(map[string]int{"High": 50, "Low": 50}, got.Count); diff != "" {
		t.Errorf("counted keys (-want +got):\n%s", diff)
	}
	listed := map[string]int{}
	for _, entry := range got.Entries {
		listed[entry.Priority]++
	}
	if diff := cmp.Diff(map[string]int{"High": 20, "Low": 20}, listed); diff != "" {
		t.Errorf("listed keys (-want +got):\n%s", diff)
	}
}

func TestPageNamesAnExistingFileForEachStage(t *testing.T) {
	const repositoryRoot = "../../.."
	page := serve(newHandler(t, &rest.Config{}, nil), http.MethodGet, "/").Body.String()
	matches := regexp.MustCompile(`<code>(.+?)</code>`).FindAllStringSubmatch(page, -1)
	if len(matches) != 6 {
		t.Errorf("the page names %d files, want one for each of its 6 stages", len(matches))
	}
	for _, match := range matches {
		if _, err := os.Stat(filepath.Join(repositoryRoot, match[1])); err != nil {
			t.Errorf("the page names %s, want a file that exists: %v", match[1], err)
		}
	}
}
