package explain

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/process/explain"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// livePage is the live page in a browser, with a namespace for one subtest.
type livePage struct {
	*browser
	f *e2e.Fixture
}

// TestLivePage checks that the page tells the truth about itself and its objects. The subtests share one browser.
func TestLivePage(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	control := e2e.SharedControlPlane(t)

	for _, test := range []struct {
		name string
		run  func(livePage)
	}{
		{"the controller hangs or stops", livePage.checkOldData},
		{"the port-forward stalls or dies", livePage.checkPortForward},
		{"the list fails", livePage.checkFailingList},
		{"the controller starts", livePage.checkStart},
		{"a list of pods fails", livePage.checkFailingListOfPods},
		{"the diagnosis and its button", livePage.checkDiagnosis},
		{"the automatic selection", livePage.checkAutomaticSelection},
		{"a paused object", livePage.checkPaused},
		{"a standby", livePage.checkStandby},
		{"a pod starts slowly", livePage.checkSlowStart},
		{"a long list", livePage.checkLongList},
		{"the search, the address and the layout", livePage.checkNavigation},
		{"a pod cannot pull its image", func(p livePage) {
			p.open(startFailingImagePull(p.f) + "#other/object") // so that the page asks for no diagnosis of the WebApp
			p.shows("#found .blocked", "cannot pull the image web:1")
			p.shows("#verdicts", "1 blocked")
			p.click("#found a")
			p.shows("aside h3", "/web is blocked\ncannot pull the image web:1")
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := livePage{&browser{T: t, tab: b.tab}, e2e.NewFixture(t, control)}
			p.show(1360, 850, "light")
			test.run(p)
		})
	}
}

// runController starts cmd/controller for the namespace of f, and returns the URL of its page.
func runController(f *e2e.Fixture) (url string, _ *e2e.Process) {
	process := f.RunBinary(f.ControlPlane.KubeconfigFile(), "--leader-elect=false")
	url = "http://" + process.DebugAddress + "/"
	f.WaitForResponse(url+"debug/pipeline", "webapps")
	return url, process
}

func (p livePage) key(name string) string { return p.f.Namespace + "/" + name }

func (p livePage) row(name string) string { return fmt.Sprintf(`#found a[href="#%s"]`, p.key(name)) }

func (p livePage) createBlockedApps(names ...string) {
	for _, name := range names {
		p.f.ApplyWebApp(name, "", "configRef: "+name+"-config")
	}
}

const (
	allConverged = "All 1 webapps have converged"
	looksOld     = "getComputedStyle(document.querySelector('main')).filter.includes('grayscale')"
)

// checkOldAfter10Seconds advances the page's clock by 9 seconds, and lets its timers run for one more second. The
// result does not depend on the machine's speed, because a browser fires timers in their order.
func (p livePage) checkOldAfter10Seconds() {
	p.Helper()
	p.eval(`(now => Date.now = () => now() + 9000)(Date.now), window.seen = null,
		setTimeout(() => window.seen = [document.querySelector('h1').innerText, ` + looksOld + `], 1100)`)
	p.until("the page's timer", "window.seen != null")
	p.f.Check("the heading, and whether the page is gray", e2e.Contains(p.eval("window.seen"), "This data is ", " s old, from ", ",true"))
}

func (p livePage) waitUntilCurrent() {
	p.Helper()
	p.shows("h1", allConverged)
	p.until("the page's colors", "!"+looksOld)
}

func (p livePage) checkOldData() {
	url, process := runController(p.f)
	p.f.CreateApp()
	p.f.RollOut()
	p.open(url + "#" + p.key("web"))
	p.waitUntilCurrent()
	p.shows("aside", "has converged")

	p.f.Must(process.Signal(syscall.SIGSTOP))
	// Every request with a timeout fails at once, as it does after a long hang.
	p.eval("window.timeout = AbortSignal.timeout, AbortSignal.timeout = () => AbortSignal.abort()")
	p.click("#run")
	p.eval("AbortSignal.timeout = window.timeout")
	p.checkOldAfter10Seconds()
	p.shows("#run-result", "Waiting for the controller to enqueue "+p.key("web"))
	p.f.Must(process.Signal(syscall.SIGCONT))
	p.shows("#run-result", "Enqueued "+p.key("web"))
	p.waitUntilCurrent()

	process.KillAndWait()
	p.shows("header", "This data is ", "The controller does not respond")
	p.until("the page to be gray", looksOld)
	p.click("#run")
	p.shows("aside", "has converged", "Cannot tell whether "+p.key("web")+" was enqueued. The controller does not respond")
	p.f.RunBinary(p.f.ControlPlane.KubeconfigFile(), "--leader-elect=false", "--debug-bind-address="+process.DebugAddress)
	p.waitUntilCurrent()
	p.until("the failure to go", "document.querySelector('#run-result').innerText == ''")
}

func (p livePage) checkFailingList() {
	admin := p.f.ControlPlane.Config()
	nobody := rest.CopyConfig(admin)
	nobody.Impersonate.UserName = "nobody"
	for want, test := range map[string]struct {
		config   *rest.Config
		resource schema.GroupVersionResource
	}{
		`User "nobody" cannot list`: {nobody, webapp.Resource},
		"The CRD webapps.example.com is not installed": {
			admin, schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "webapps"},
		},
	} {
		apps, err := informer.New[*v1alpha1.WebApp](test.config, test.resource, informer.Options{})
		p.f.Must(err)
		p.f.RunInformer(apps)
		queue := controller.NewQueue(test.resource.Group, controller.Options{})
		p.Cleanup(queue.ShutDown)
		server := httptest.NewServer(explainHandler(p.f, nil,
			explain.Target{Resource: test.resource, Queue: queue, Informers: []*informer.Informer{apps}}))
		p.Cleanup(server.Close)

		p.open(server.URL)
		p.shows("header", "Cannot list the webapps", want)
		p.open(server.URL + "?kind=nodes")
		p.shows("header", "Cannot list the objects", `kind="nodes": want one of`)
	}
}

func (p livePage) checkStart() {
	apps, err := informer.New[*v1alpha1.WebApp](p.f.ControlPlane.Config(), webapp.Resource, informer.Options{
		Namespace: p.f.Namespace, IdleTimeout: time.Hour, // so that a slow test is not taken for a list that hangs
	})
	p.f.Must(err)
	p.open(p.serve(p.f.ControlPlane.Config(), apps) + "#" + p.key("web"))

	p.shows("h1", "The controller is starting")
	p.shows("aside", "the controller is starting")
	p.until("no sign of a fault", "!/stale|Fix |Cannot/.test(document.body.innerText)")
	p.f.RunInformer(apps)
	p.shows("h1", "There are no webapps")
}

// serve returns the URL of the page of a controller without workers. config is for the queries of its diagnoses.
func (p livePage) serve(config *rest.Config, apps *informer.Informer) string {
	queue := controller.NewQueue("webapp", controller.Options{})
	p.Cleanup(queue.ShutDown)
	handler, err := explain.NewHandler(config, nil, nil)
	p.f.Must(err)
	_, err = handler.Add(explain.Target{Resource: webapp.Resource, Queue: queue, Informers: []*informer.Informer{apps}})
	p.f.Must(err)
	server := httptest.NewServer(handler)
	p.Cleanup(server.Close)
	return server.URL + "/"
}

// checkFailingListOfPods creates a pod that cannot pull its image, and then lets the list of pods time out in "explain KIND".
func (p livePage) checkFailingListOfPods() {
	startFailingImagePull(p.f)
	var timesOut atomic.Bool
	config := rest.CopyConfig(p.f.ControlPlane.Config())
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return podListTimeout{next, &timesOut} })
	url := p.serve(config, e2e.SyncedInformer[*v1alpha1.WebApp](p.f, config, webapp.Resource, informer.Options{Namespace: p.f.Namespace}))
	p.open(url + "#other/object") // so that the page asks for no diagnosis of the WebApp
	p.shows("#verdicts", "1 blocked")

	timesOut.Store(true)
	subjects := strings.NewReader(fmt.Sprintf(`[{"Namespace": %q, "Name": "web"}]`, p.f.Namespace))
	response, err := http.Post(url+"debug/explain", "application/json", subjects)
	p.f.Must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	p.f.Must(err)
	p.f.Check("the explanation", e2e.Contains(string(text), "blocked: cannot pull the image", "deadline exceeded"))
	p.open(url + "#" + p.key("web"))
	p.shows("main", "1 blocked", "/web is blocked", "deadline exceeded")
}

// podListTimeout fails the lists of pods at once while isOn is true.
type podListTimeout struct {
	next http.RoundTripper
	isOn *atomic.Bool
}

func (t podListTimeout) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.isOn.Load() && strings.HasSuffix(r.URL.Path, "/pods") {
		return nil, context.DeadlineExceeded
	}
	return t.next.RoundTrip(r)
}

func (p livePage) checkDiagnosis() {
	url, _ := runController(p.f)
	p.createBlockedApps("first", "second")
	p.open(url + "#" + p.key("first"))
	p.shows("aside", p.key("first")+" is blocked", "first-config")
	p.shows("#found", "second-config")

	p.eval("getSelection().selectAllChildren(document.querySelector('aside h3'))")
	p.click(p.row("second"))
	p.shows("aside", p.key("second")+" is blocked", "second-config")
	p.click("aside button")
	p.shows("aside", "Enqueued "+p.key("second"), "manual")
	if got := e2e.HTTPGet(url + "debug/explain?key=" + p.key("first")); strings.Contains(got, "manual") {
		p.Errorf("got a manual reconcile of the object that is not shown:\n%s", got)
	}

	// Even before the next diagnosis arrives, nothing of the previous object is left.
	got := p.eval(fmt.Sprintf("(document.querySelector(%q).click(), document.querySelector('aside').innerText)", p.row("first")))
	if !strings.HasPrefix(got, p.key("first")) || strings.Contains(got, "second") {
		p.Errorf("got the diagnosis %q right after a click, want only the clicked object", got)
	}

	p.f.Must(p.f.WebApps.Delete(p.Context(), "first", metav1.DeleteOptions{}))
	p.shows("aside", "there is no such object")
	p.click("aside button")
	p.shows("aside", "Cannot enqueue "+p.key("first"), "there is no such object")

	p.open(url + "?find=none#" + p.key("100%"))
	p.shows("h1", "0 of 1 webapps have converged")
	p.f.Check("whether a malformed link selects nothing", e2e.Equal(p.eval("document.querySelector('aside').hidden"), "true"))
}

func (p livePage) checkAutomaticSelection() {
	url, _ := runController(p.f)
	p.createBlockedApps("web")
	p.open(url)
	p.shows("aside", p.key("web")+" is blocked")
	p.createBlockedApps("next")
	p.shows("#verdicts", "2 blocked")

	p.f.PatchApp(`{"configRef": ""}`)
	p.f.RollOut()
	p.shows("aside", p.key("next")+" is blocked")

	// The user's choice stays, although another object is blocked.
	p.click(p.row("web"))
	p.createBlockedApps("third")
	p.shows("#verdicts", "2 blocked", "1 converged")
	p.shows("aside", p.key("web")+" has converged")
}

func (p livePage) checkPaused() {
	url, _ := runController(p.f)
	p.f.CreateApp()
	p.f.WaitForCondition("Ready", "False RollingOut")
	pause := []byte(`{"metadata": {"annotations": {"steadwatch.tejo.dev/paused": "<b>migration</b>"}}}`)
	_, err := p.f.WebApps.Patch(p.Context(), "web", types.MergePatchType, pause, metav1.PatchOptions{})
	p.f.Must(err)
	p.open(url + "#" + p.key("web"))

	p.shows("#found .paused", "paused, with the reason: <b>migration</b>")
	p.shows("aside", p.key("web")+" is paused", "with the reason: <b>migration</b>", "changed in")
	p.click("#run")
	p.shows("#run-result", "Cannot enqueue "+p.key("web")+": its reconciles are paused. To resume")
	p.until("no manual trigger", "!document.body.innerText.includes('manual')")
}

func (p livePage) checkStandby() {
	p.f.RunBinary(p.f.ControlPlane.KubeconfigFile(), e2e.LongLeaseFlag)
	p.f.WaitForNewLeader("")
	url := "http://" + p.f.RunBinary(p.f.ControlPlane.KubeconfigFile(), e2e.LongLeaseFlag).DebugAddress + "/"
	p.f.CreateApp()
	p.f.WaitForResponse(url+"debug/pipeline", p.key("web"))
	p.open(url + "#" + p.key("web"))

	p.shows("aside", "this process is a standby")
	p.click("#run")
	p.shows("#run-result", "Cannot enqueue "+p.key("web")+": this process is a standby", "Ask the leader.")
}

// checkSlowStart waits until the status names the pod, which takes the controller 20 seconds.
func (p livePage) checkSlowStart() {
	url, _ := runController(p.f)
	d := createAppWithWaitingPod(p.f, "ContainerCreating")
	const status = `{"status": {"observedGeneration": %d, "replicas": 2, "updatedReplicas": 2}}`
	p.f.PatchDeployment(types.MergePatchType, fmt.Sprintf(status, d.Generation), "status")
	p.f.WaitForCondition("Ready", "False PodNotReady")
	p.open(url + "#" + p.key("web"))

	p.shows("#verdicts", "1 progressing")
	p.shows("aside", p.key("web")+" is progressing", "web-1")
}

func (p livePage) checkLongList() {
	const long = "app-with-a-name-that-is-far-longer-than-its-column"
	url, _ := runController(p.f)
	names := []string{long}
	for n := range 104 {
		names = append(names, fmt.Sprint("app-", 103-n))
	}
	p.createBlockedApps(names...)
	p.open(url)
	p.shows("main", "105 blocked", "1 to 100 of 105")
	p.until("whole names", "[...document.querySelectorAll('#found a :nth-child(2)')].every(name => name.scrollWidth <= name.clientWidth)")
	p.click("#next")
	p.shows("main", "101 to 105 of 105")
	p.click("#previous")
	p.shows("main", "1 to 100 of 105")

	p.find("nothing")
	p.shows("main", "No object matches")
	p.find(" " + p.key("app-w"))
	p.shows("main", "1 of 105", long)
	p.find("webapp/app-1")
	p.press(kb.Enter)
	p.shows("aside", p.key("app-1")+" is blocked")
	p.shows("main", "15 of 105")

	second := newBrowser(p.T)
	second.open(p.eval("location.href"))
	second.shows("aside", p.key("app-1")+" is blocked")
	second.shows("main", "15 of 105")

	// Each browser has its own filter and selection.
	p.find("")
	p.shows("main", "1 to 100 of 105")
	const inView = "(({top, bottom}) => top >= 0 && bottom <= innerHeight)(document.querySelector('aside h3').getBoundingClientRect())"
	p.show(1100, 700, "light")
	p.eval("document.querySelector('#found').children[80].focus()")
	p.until("the diagnosis to be out of view", "!"+inView)
	key := p.eval("document.activeElement.hash.slice(1)")
	p.press(kb.Enter)
	p.shows("aside", key+" is blocked")
	p.until("the diagnosis to come into view", inView)
	p.press(kb.Tab)
	p.f.Check("the next tab stop", e2e.Equal(p.eval("document.activeElement.innerText"), "Reconcile now"))
	p.press(kb.Escape)
	p.f.Check("the focus after Escape", e2e.Equal(p.eval("document.activeElement.hash"), "#"+key))
	second.shows("main", "15 of 105", p.key("app-1")+" is blocked")
}

// startFailingImagePull runs a controller with a WebApp whose pod cannot pull its image, and returns the URL of its page.
func startFailingImagePull(f *e2e.Fixture) string {
	url, _ := runController(f)
	d := createAppWithWaitingPod(f, "ErrImagePull")
	// The Deployment counts no pod, so the WebApp's own status never names the cause.
	f.PatchDeployment(types.MergePatchType, fmt.Sprintf(`{"status": {"observedGeneration": %d}}`, d.Generation), "status")
	poll.Eventually(f, "the status of the WebApp", func() error {
		return e2e.Contains(f.WaitForCondition("Ready", "False RollingOut"), "0 of 2 pods")
	})
	return url
}

// createAppWithWaitingPod creates the WebApp, and a pod whose container waits for the given reason.
func createAppWithWaitingPod(f *e2e.Fixture, reason string) *appsv1.Deployment {
	f.CreateApp()
	d := f.WaitForDeployment("the Deployment", e2e.Exists[*appsv1.Deployment])
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "web-1", Labels: d.Spec.Template.Labels}, Spec: d.Spec.Template.Spec}
	_, err := f.Kube.CoreV1().Pods(f.Namespace).Create(f.Context(), pod, metav1.CreateOptions{})
	f.Must(err)
	patchPodStatus(f, f.Namespace, "the pod", func(*corev1.Pod) string {
		const status = `{"containerStatuses": [{"name": "app", "image": "web:1", "imageID": "", "state": {"waiting": {"reason": %q}}}]}`
		return fmt.Sprintf(status, reason)
	})
	return d
}
