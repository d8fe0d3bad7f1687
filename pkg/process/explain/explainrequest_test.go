package explain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// explainMany returns the explanations that one request gets for subjects.
func (f *fixture) explainMany(t *testing.T, format string, subjects []subject) (bodies []string) {
	t.Helper()
	request, err := json.Marshal(subjects)
	if err != nil {
		t.Fatal(err)
	}
	response := httptest.NewRecorder()
	f.handler.ServeHTTP(response, httptest.NewRequest(http.MethodPost, "http://localhost/debug/explain?format="+format,
		bytes.NewReader(request)))
	for line := range strings.Lines(response.Body.String()) {
		var e explanation
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("got the line %q: %v", line, err)
		}
		bodies = append(bodies, e.Body)
	}
	if len(bodies) != len(subjects) {
		t.Fatalf("got %d explanations, want %d", len(bodies), len(subjects))
	}
	return bodies
}

// listOfPods responds like the API server, but with pages of 50 pods if there is no selector.
func listOfPods(pods []corev1.Pod, r *http.Request) *corev1.PodList {
	if selector, _ := labels.Parse(r.FormValue("labelSelector")); !selector.Empty() {
		return podList(slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool {
			return !selector.Matches(labels.Set(p.Labels)) || (r.FormValue("fieldSelector") != "" && p.Status.Phase == corev1.PodFailed)
		})...)
	}
	from, _ := strconv.Atoi(r.FormValue("continue"))
	list := podList(pods[from:min(from+50, len(pods))]...)
	if from+50 < len(pods) {
		list.Continue = strconv.Itoa(from + 50)
	}
	return list
}

func TestManyObjectsAreExplainedLikeOneWithFewRequests(t *testing.T) {
	for seed := range uint64(3) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			s := setup{live: map[string]any{}}
			var subjects []subject
			var live []*v1alpha1.WebApp
			var pods []corev1.Pod
			for n := range 60 {
				conditions := [][]metav1.Condition{{ready}, {notReady}, {notReady, isTrue("Progressing")}}[random.IntN(3)]
				app := webApp(fmt.Sprint("web-", n), conditions...)
				app.Status.Selector = []string{"", "tier=web,app=" + app.Name, "app in (web-1," + app.Name + ")"}[random.IntN(3)]
				cached := app.DeepCopy()
				if random.IntN(5) == 0 {
					cached.Status.Selector = "" // as a Transform can
				}
				s.cached = append(s.cached, cached)
				for i := range 2 {
					name := fmt.Sprint(app.Name, "-", i)
					p := []corev1.Pod{pod(name, unschedulable), pod(name, runningUnready), evicted(name, i)}[random.IntN(3)]
					p.Labels = map[string]string{"tier": "web", "app": app.Name}
					pods = append(pods, p)
				}
				app.ResourceVersion = []string{"", "4", "6", "5", "5", "5", "5", "5"}[random.IntN(8)]
				subjects = append(subjects, subject{cache.MetaObjectToName(app), app.ResourceVersion, app.Status.Selector != ""})
				if app.ResourceVersion != "" {
					live, s.live[strings.TrimSuffix(webPath, "web")+app.Name] = append(live, app), app
				}
			}
			var requests atomic.Int32
			s.live[strings.TrimSuffix(webPath, "/web")] = func() any {
				requests.Add(1)
				return map[string]any{"kind": "WebAppList", "items": live}
			}
			s.live[podsPath] = func(r *http.Request) any {
				requests.Add(1)
				return listOfPods(pods, r)
			}
			f := start(t, s)

			many := f.explainMany(t, "json", subjects)

			if got := requests.Load(); got != 4 {
				t.Errorf("seed %d: got %d requests, want one for the WebApps and three for the pages of pods", seed, got)
			}
			for n, s := range subjects {
				one := serve(f.handler, http.MethodGet, "/debug/explain?format=json&key="+s.String()).Body.String()
				if got, want := ages.ReplaceAllString(many[n], ""), ages.ReplaceAllString(one, ""); got != want {
					t.Errorf("seed %d: got\n%swant\n%s", seed, got, want)
				}
			}
		})
	}
}

func TestObjectsThatTheClientHasReadAreNotReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var selectors []string
		f := start(t, setup{cached: []any{webApp("a", notReady), webApp("b", notReady)}, live: map[string]any{
			strings.TrimSuffix(webPath, "/web"): errForbidden,
			podsPath: func(r *http.Request) any {
				selectors = append(selectors, r.FormValue("labelSelector"))
				return podList()
			},
		}})

		texts := f.explainMany(t, "text", []subject{
			{cache.NewObjectName("prod", "a"), "5", true},
			{cache.NewObjectName("prod", "b"), "5", true},
		})

		if got := strings.Join(texts, ""); strings.Contains(got, "API server") || !slices.Equal(selectors, []string{"app in (a,b)"}) {
			t.Errorf("got lists of pods with the selectors %q, and\n%s\nwant one list for both, and no other read", selectors, got)
		}
	})
}

var ages = regexp.MustCompile(`\w+ ago`)

func TestHangingReadsHaveOneDeadline(t *testing.T) {
	t.Run("gets", func(t *testing.T) { testHangingReadsHaveOneDeadline(t, 2) })
	t.Run("lists", func(t *testing.T) { testHangingReadsHaveOneDeadline(t, 10) })
}

func testHangingReadsHaveOneDeadline(t *testing.T, appsEach int) {
	synctest.Test(t, func(t *testing.T) {
		s := setup{live: map[string]any{}}
		var subjects []subject
		for n := range 100 {
			app := webApp(fmt.Sprint("web-", n), notReady)
			app.Namespace = fmt.Sprint("team-", n/appsEach)
			subjects, s.cached = append(subjects, subject{ObjectName: cache.MetaObjectToName(app)}), append(s.cached, app)
			s.live["/apis/platform.tejo.dev/v1alpha1/namespaces/"+app.Namespace+"/webapps"] = noResponse{}
			s.live["/apis/platform.tejo.dev/v1alpha1/namespaces/"+app.Namespace+"/webapps/"+app.Name] = noResponse{}
		}
		f := start(t, s)
		started := time.Now()

		for _, text := range f.explainMany(t, "text", subjects) {
			if !strings.HasPrefix(text, "blocked: "+notReady.Message) || !strings.Contains(text, "no response within 5s") {
				t.Fatalf("got\n%s\nwant the verdict from the cache, and the timeout", text)
			}
		}
		if got := time.Since(started); got != liveTimeout {
			t.Errorf("the request took %s, want %s", got, liveTimeout)
		}
	})
}

func TestNamespacesAreStreamedInOrderWithOneListEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const namespaces, appsEach = 10, 3
		s := setup{live: map[string]any{}}
		var subjects []subject
		var want []string
		var lists atomic.Int32
		for n := range namespaces * appsEach {
			app := webApp(fmt.Sprint("web-", n), notReady)
			app.Namespace = fmt.Sprint("team-", n/appsEach)
			key := cache.MetaObjectToName(app)
			s.cached, subjects, want = append(s.cached, app), append(subjects, subject{key, "5", true}), append(want, key.String())
			s.live["/api/v1/namespaces/"+app.Namespace+"/pods"] = func() any {
				if lists.Add(1); n/appsEach == namespaces-1 {
					return noResponse{}
				}
				return podList()
			}
		}
		f := start(t, s)
		request, err := json.Marshal(subjects)
		if err != nil {
			t.Fatal(err)
		}
		response := httptest.NewRecorder()

		go f.handler.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/debug/explain",
			bytes.NewReader(request)))
		synctest.Wait()

		var got []string
		for line := range strings.Lines(response.Body.String()) {
			var e explanation
			if err := json.Unmarshal([]byte(line), &e); err != nil {
				t.Fatalf("got the line %q: %v", line, err)
			}
			got = append(got, e.Key)
		}
		if want = want[:len(want)-appsEach]; !slices.Equal(got, want) || !response.Flushed {
			t.Errorf("while the last namespace hangs, got %q (flushed: %t), want %q", got, response.Flushed, want)
		}
		if got := lists.Load(); got != namespaces {
			t.Errorf("got %d lists of pods, want one for each of the %d namespaces", got, namespaces)
		}
	})
}
