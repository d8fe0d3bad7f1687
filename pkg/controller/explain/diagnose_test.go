package explain

import (
	"fmt"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The cases that need an API server are in hack/system.
func TestDiagnose(t *testing.T) {
	failed := func(result controller.ResultType, reason string) controller.Entry {
		return controller.Entry{State: controller.Delayed, Last: controller.Outcome{Result: result, Reason: reason, ConsecutiveFailures: 1}}
	}
	waits := func(reason string) controller.Entry {
		return controller.Entry{State: controller.Delayed, Last: controller.Outcome{Result: controller.ResultRequeueAfter, Reason: reason}}
	}
	for _, x := range []struct {
		conditions string // of generation 2, unless it ends with @1
		entry      controller.Entry
		want       string
	}{
		{"", controller.Entry{}, "converged at status: the controller has nothing left to do → There is nothing to do."},
		{"", waits("a backup is running"), "progressing at queue: a backup is running → Give it time."},
		{"", waits(""), "converged at status: the controller has nothing left to do → There is nothing to do."},
		{"", controller.Entry{State: controller.Queued}, "progressing at queue: the controller has not reported on the latest version yet → Give it time."},
		{"Ready=True@1", controller.Entry{}, "progressing at queue: the controller has not reported on the latest version yet → Give it time."},
		{"Ready=True", controller.Entry{}, "converged at status: Ready is True. Run this. → There is nothing to do."},
		{"Ready=True", waits(""), "converged at status: Ready is True. Run this. → There is nothing to do."},
		{"Ready=False", controller.Entry{}, "blocked at status: Ready is False. Run this. → Fix the cause. The controller then continues by itself."},
		{"Ready=Unknown", controller.Entry{}, "progressing at status: Ready is Unknown. Run this. → Give it time."},
		{"Ready=False Progressing=True", controller.Entry{}, "progressing at status: Ready is False. Run this. → Give it time."},
		{"Ready=False Progressing=True Degraded=True", controller.Entry{}, "blocked at status: Ready is False. Run this. → Fix the cause. The controller then continues by itself."},

		{"Ready=True", failed(controller.ResultError, "no route (e.g. down)\nand more"), "retrying at worker: no route (e.g. down)\\nand more → The controller retries with backoff. If the error persists, fix its cause."},
		{"Ready=False Degraded=True", failed(controller.ResultError, "forbidden"), "blocked at worker: forbidden → Fix the cause. The controller then continues by itself."},
		{"", failed(controller.ResultBlocked, "taken. Choose another name."), "blocked at worker: taken. Choose another name. → Fix the cause. The controller then continues by itself."},
		{"Ready=False Reconciling=True", controller.Entry{}, "progressing at status: Ready is False. Run this. → Give it time."},
		{"Ready=Unknown Stalled=True", controller.Entry{}, "blocked at status: Ready is Unknown. Run this. → Fix the cause. The controller then continues by itself."},
		{"", failed(controller.ResultTerminal, "bad schedule"), "blocked at worker: bad schedule → The error is terminal and is not retried. Change the object to reconcile it again."},
		{"", failed(controller.ResultPanic, "panic: x\nstack"), "broken at worker: panic: x → See the controller's log."},
		{"", failed(controller.ResultTimeout, "too long"), "broken at worker: too long → See the controller's log."},
		{"", controller.Entry{State: controller.Processing, Since: time.Now().Add(-time.Hour), Due: time.Now().Add(-time.Minute)},
			"broken at worker: its reconcile ignores the deadline: running for 1h0m0s → Save /debug/pprof/goroutine?debug=2, which shows where it hangs, and restart the controller."},
	} {
		app := &v1alpha1.WebApp{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "web", Generation: 2}}
		for word := range strings.FieldsSeq(x.conditions) {
			word, old := strings.CutSuffix(word, "@1")
			kind, status, _ := strings.Cut(word, "=")
			c := metav1.Condition{Type: kind, Status: metav1.ConditionStatus(status), Message: kind + " is " + status + ". Run this.", ObservedGeneration: 2}
			if old {
				c.ObservedGeneration = 1
			}
			app.Status.Conditions = append(app.Status.Conditions, c)
		}
		key := cache.MetaObjectToName(app)
		s := &snapshot{
			resource: "webapps",
			watches:  []informer.Status{{Resource: "webapps", Namespace: "prod"}, {Resource: "webapps", Namespace: "test", Error: "forbidden"}},
			entries:  map[cache.ObjectName]controller.Entry{key: x.entry},
		}
		f := s.diagnose(key, app, diagnosis{}).sanitized()
		if got := string(f.Verdict) + " at " + f.Stage + ": " + f.Why + " → " + f.Do; got != x.want {
			t.Errorf("%q, %s: %s\nwant %s", x.conditions, x.entry.Last.Reason, got, x.want)
		}
	}
}

func TestDiagnoseCaches(t *testing.T) {
	key := cache.NewObjectName("prod", "web")
	for want, watches := range map[string][]informer.Status{
		"":                                       {{Resource: "webapps"}, {Resource: "services", Namespace: "test", Error: "forbidden"}},
		"the cache of services is stale: EOF":    {{Resource: "webapps"}, {Resource: "services", Error: `Get "https://x": EOF`}},
		"its changes may not be enqueued: panic": {{Resource: "webapps", Failed: map[cache.ObjectName]string{key: "panic"}}},
		"this controller does not watch namespace prod": {{Resource: "webapps", Namespace: "test"}, {Resource: "nodes"}},
	} {
		s := &snapshot{resource: "webapps", watches: watches}
		if got := s.diagnoseCaches(key).Why; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The page names the files to read on.
func TestFilesOfThePage(t *testing.T) {
	files := regexp.MustCompile(`<code>(.+?)</code>`).FindAllStringSubmatch(page, -1)
	if len(files) != 6 {
		t.Errorf("%d files for 6 stages", len(files))
	}
	for _, f := range files {
		if _, err := os.Stat("../../../" + f[1]); err != nil {
			t.Error(err)
		}
	}
}

func TestKind(t *testing.T) {
	var controllers []Controller
	for n, name := range []string{"proxies.example.com", "services.example.com", "services", "podtemplates", "pods"} {
		queue := controller.NewQueue(fmt.Sprint("queue-", n), controller.Options{})
		defer queue.ShutDown()
		controllers = append(controllers, Controller{Resource: schema.ParseGroupResource(name).WithVersion("v1"), Queue: queue})
	}
	handler := Handler(&rest.Config{}, nil, controllers...)
	for kind, want := range map[string]string{
		"":                     `200 {"Kind":"proxies.example.com"`,
		"proxy":                `200 {"Kind":"proxies.example.com"`,
		"Proxies":              `200 {"Kind":"proxies.example.com"`,
		"services.example.com": `200 {"Kind":"services.example.com"`,
		"services":             `200 {"Kind":"services"`,
		"queue-3":              `200 {"Kind":"podtemplates"`,
		"pod":                  `200 {"Kind":"pods"`,
		"node":                 `400 kind="node": want one of`,
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/debug/pipeline?kind="+kind, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
			t.Errorf("kind=%s: got %.60s, want %s", kind, got, want)
		}
	}
}
