package explain

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/process/explain"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// stillPage is the live page of a controller without workers, so its objects change only if a test changes them.
// They are api-1 to api-120 (blocked), job (failed, with a long message) and api (converged).
type stillPage struct {
	livePage
	url    string
	isDown *atomic.Bool
}

func (p livePage) checkNavigation() {
	for n := range 120 {
		p.createWithConditions(fmt.Sprint("api-", n+1), metav1.Condition{Type: "Ready", Status: "False", Reason: "Stuck"})
	}
	p.createWithConditions("api", metav1.Condition{Type: "Ready", Status: "True", Reason: "Available"})
	message := strings.Repeat("the backup has ended early. ", 30)
	p.createWithConditions("job", metav1.Condition{Type: "Ready", Status: "False", Reason: "Failed", Message: message},
		metav1.Condition{Type: "Finished", Status: "True", Reason: "WorkFailed", Message: "Failed: " + message})

	apps := e2e.SyncedInformer[*v1alpha1.WebApp](p.f, p.f.ControlPlane.Config(), webapp.Resource,
		informer.Options{Namespace: p.f.Namespace})
	queue := controller.NewQueue("still", controller.Options{})
	p.Cleanup(queue.ShutDown)
	succeed := func(context.Context, cache.ObjectName) (controller.Result, error) { return controller.Result{}, nil }
	for range 4 { // so that the diagnosis of api is tall
		queue.Add(cache.NewObjectName(p.f.Namespace, "api"))
		queue.ProcessNextItem(p.Context(), succeed)
	}
	handler := explainHandler(p.f, nil,
		explain.Target{Resource: webapp.Resource, Queue: queue, Informers: []*informer.Informer{apps}, Pausable: true})
	still := stillPage{livePage: p, isDown: &atomic.Bool{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if still.isDown.Load() {
			panic(http.ErrAbortHandler)
		}
		handler.ServeHTTP(w, r)
	}))
	p.Cleanup(server.Close)
	still.url = server.URL + "/"

	still.checkFind()
	for _, size := range windowSizes {
		p.Logf("in a window of %v", size)
		p.show(size.width, size.height, "light")
		still.checkBackUndoesEachChoice()
		still.checkMissingName()
		still.checkFindStaysInPlace()
		still.checkAnswerIsInView()
		still.checkFocusIsInViewOfOldData()
	}
	p.show(1360, 850, "light")
	still.checkTallDiagnosis()
	still.checkOldDataCoversNothing()
	still.checkStagesOnAPhone()
	still.checkAddress()
	still.checkFocusOnAVerdict()
}

func (p livePage) createWithConditions(name string, conditions ...metav1.Condition) {
	p.Helper()
	app := &v1alpha1.WebApp{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1alpha1.WebAppSpec{Image: "web:1"}}
	app, err := p.f.WebApps.Create(p.Context(), app, metav1.CreateOptions{})
	p.f.Must(err)
	app.Status.ObservedGeneration = app.Generation
	for _, c := range conditions {
		c.ObservedGeneration, c.LastTransitionTime = app.Generation, app.CreationTimestamp
		app.Status.Conditions = append(app.Status.Conditions, c)
	}
	_, err = p.f.WebApps.UpdateStatus(p.Context(), app, metav1.UpdateOptions{})
	p.f.Must(err)
}

func (p stillPage) checkFind() {
	p.open(p.url)
	p.shows("#verdicts", "120 blocked", "1 failed", "1 converged")
	p.shows("#subject", p.key("api-1")+" is blocked")

	// The automatic selection follows the text, even without Enter.
	p.find("job")
	p.shows("#subject.failed", p.key("job")+" has failed")
	p.shows("#found .failed", "the backup has ended early")
	p.shows("#do", "The result is final")
	p.f.Check("the address", e2e.Equal(p.eval("location.search + location.hash"), "?find=job#"+p.key("job")))

	p.click(p.row("job"))
	p.find(p.key("api"))
	p.press(kb.Enter)
	p.shows("#subject", p.key("api")+" has converged")

	p.click("#verdicts .blocked")
	p.find("job")
	p.shows("#count", "The filter “blocked” hides 1 match")
	p.press(kb.Enter)
	p.shows("#subject", p.key("job")+" has failed")
}

// view is everything of the page that its address determines.
const view = `JSON.stringify([
	document.querySelector('input').value,
	...[...document.querySelectorAll('#verdicts :not(.off, [hidden]), #count, #subject')].map(e => e.textContent),
	[...document.querySelectorAll('#found a')].map(row => row.hash.split('/')[1]).join(),
])`

// checkAddress checks after each action that a copy of the address shows in another browser what the page shows.
func (p stillPage) checkAddress() {
	p.show(1360, 850, "light")
	other := newBrowser(p.T)
	var done []string
	check := func(action string) {
		done = append(done, action)
		copied := ""
		poll.Eventually(p, fmt.Sprintf("a copy of the address to show the same after %q", done), func() error {
			if address := p.eval("location.href"); address != copied {
				copied = address
				other.open(address)
			}
			return e2e.Equal(other.eval(view), p.eval(view))
		})
	}
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	// At either end of the page's history, travel does nothing.
	travel := func(direction string) {
		p.eval("window.isTraveling = true, navigation." + direction + "().finished.catch(() => {}).then(() => window.isTraveling = false)")
		p.until("the browser to go "+direction, "!window.isTraveling")
	}
	actions := map[string]func(){
		"row": func() {
			p.eval(fmt.Sprintf("(rows => rows[%d %% rows.length]?.click())(document.querySelectorAll('#found a'))", random.IntN(100)))
		},
		"type":    func() { p.find(pick("api", "api-11", "job", "nothing", "a&b #%")) },
		"clear":   func() { p.find("") },
		"enter":   func() { p.eval("document.querySelector('input').focus()"); p.press(kb.Enter) },
		"verdict": func() { p.click("#verdicts ." + pick("blocked", "failed", "converged")) },
		"page": func() {
			p.eval("document.querySelector('#paging button:not([hidden], [aria-disabled=true])')?.click()")
		},
		"edit":    func() { p.eval("location.hash = '" + pick("", p.key("job"), p.key("gone")) + "'") },
		"back":    func() { travel("back") },
		"forward": func() { travel("forward") },
		"reload":  func() { perform(p.browser, chromedp.Reload()); p.shows("#verdicts", "120 blocked") },
	}
	p.open(p.url)
	p.shows("#verdicts", "120 blocked")
	sequence := strings.Fields("page row row type back forward")
	for range 2 {
		all := strings.Fields("row type clear enter verdict page edit back back forward reload")
		random.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
		sequence = append(sequence, all...)
	}
	for _, action := range sequence {
		actions[action]()
		check(action)
	}
}

// isVisible returns an expression that is true if the top of the element is in the window, and nothing covers it.
func isVisible(selector string) string {
	return fmt.Sprintf(`(e => {
		const {left, top} = e.getBoundingClientRect()
		return e.contains(document.elementFromPoint(left + 10, top + 5))
	})(document.querySelector(%q))`, selector)
}

func (p stillPage) checkTallDiagnosis() {
	p.show(1360, 400, "light")
	p.open(p.url + "#" + p.key("job"))
	p.shows("main", "has failed", "1 to 100 of 122")
	p.eval("scrollTo(0, 1500), document.querySelector('aside').scrollBy(0, 9999)")
	p.until("the button beside the middle of the list", isVisible("#run")+" && !"+isVisible("#subject"))
}

func (p stillPage) checkOldDataCoversNothing() {
	for width, scroll := range map[int64]string{1360: "scrollTo(0, 1500)", 390: "document.querySelector('aside').scrollIntoView()"} {
		p.show(width, 700, "light")
		p.open(p.url + "#" + p.key("api-1"))
		p.shows("main", "is blocked", "1 to 100 of 122")
		p.eval(scroll)
		p.isDown.Store(true)
		p.shows("header", "This data is ")
		p.until("the heading, the name and the cause", isVisible("h1")+" && "+isVisible("#subject")+" && "+isVisible("#why"))
		p.isDown.Store(false)
	}
}

func (p stillPage) checkStagesOnAPhone() {
	p.show(390, 844, "light")
	p.open(p.url)
	p.shows("#verdicts", "120 blocked")
	p.f.Check("the stages whose explanation is narrow, cut or on top of a caption", e2e.Equal(p.eval(`
		[...document.querySelectorAll('#pipeline details')].filter(details => {
			details.open = true
			const text = details.querySelector('p'), a = text.getBoundingClientRect()
			const overlaps = b => a.left < b.right && b.left < a.right && a.top < b.bottom - 1 && b.top < a.bottom - 1
			return a.width < 300 || a.left < 0 || a.right > 390 || text.scrollWidth > text.clientWidth ||
				[...document.querySelectorAll('#pipeline :is(summary, h2)')].some(e => overlaps(e.getBoundingClientRect()))
		}).map(details => details.parentNode.id)`), ""))
}

func (p stillPage) checkFocusOnAVerdict() {
	p.open(p.url)
	p.shows("#verdicts", "1 failed")
	p.eval("document.querySelector('#verdicts .failed').focus()")
	p.f.Must(p.f.WebApps.Delete(p.Context(), "job", metav1.DeleteOptions{}))
	p.until("the focus to be on 0 failed", "document.activeElement.innerText == '0 failed'")
	p.press(kb.Tab)
	p.until("the button to disappear", "!document.querySelector('#verdicts').innerText.includes('failed')")
	p.until("the focus to be on 1 converged", "document.activeElement.innerText == '1 converged'")
}
