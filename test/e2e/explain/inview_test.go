package explain

import (
	"fmt"
	"slices"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The checks in this file hold in every window: what the user has just focused or caused is in view, and Back undoes the last choice.

// windowSizes has one size for each layout of the two pages, and the smallest phone.
var windowSizes = []struct{ width, height int64 }{{1280, 720}, {800, 600}, {375, 667}, {320, 568}}

// isInView is a function that reports whether a whole element is in the window, and nothing covers it.
const isInView = `(e => {
	const {left, width, top, bottom} = e.getBoundingClientRect()
	return [top + 3, bottom - 3].every(y => e.contains(document.elementFromPoint(left + width / 2, y)))
})`

func (b *browser) untilInView(selector string) {
	b.Helper()
	b.until(selector+" to be in view", fmt.Sprintf("%s(document.querySelector(%q))", isInView, selector))
}

func (p stillPage) checkBackUndoesEachChoice() {
	p.open(p.url)
	_, err := chromedp.Call(p.tab, page.ResetNavigationHistory, cdp.Empty{}) // a full history drops entries
	p.f.Must(err)
	p.shows("main", p.key("api-1")+" is blocked", "1 to 100 of 122")
	var earlier []string
	for _, choice := range []struct {
		make func()
		want []string
	}{
		{func() { p.click("#next") }, []string{"101 to 122 of 122", " is blocked"}},
		{func() { p.click(p.row("job")) }, []string{"job has failed"}},
		{func() { p.find(p.key("api")); p.press(kb.Enter) }, []string{"api has converged", "1 to 100 of 121"}},
		{func() { p.click("#verdicts .converged") }, []string{"hides 120 matches"}},
		{func() { p.find("api-11") }, []string{"hides 11 matches"}},
	} {
		earlier = append(earlier, p.eval(view))
		choice.make()
		p.shows("main", choice.want...)
	}
	for _, want := range slices.Backward(earlier) {
		p.eval("history.back()")
		poll.Eventually(p, "the earlier list and diagnosis", func() error { return e2e.Equal(p.eval(view), want) })
	}
}

func (p stillPage) checkMissingName() {
	p.open(p.url + "#" + p.key("api"))
	p.shows("#subject", "has converged")
	p.find(p.key("ap"))
	p.press(kb.Enter)
	p.shows("#count", "No object has that name")
	p.until("no diagnosis", "document.querySelector('aside').hidden")
	p.untilInView("#count")

	// The diagnosis is taller than a phone's window. It arrives after the first Enter, and is complete before the second.
	for range 2 {
		p.find("jo")
		p.press(kb.Enter)
		p.until("the focus on the diagnosis", "document.activeElement.matches('aside')")
		p.shows("aside", "No object has that name. This is the best match.", "job has failed")
		p.untilInView("#similar")
	}
}

// checkFindStaysInPlace types texts for which the diagnosis is tall, short or absent, and the list is long, short or empty.
func (p stillPage) checkFindStaysInPlace() {
	const top = "document.querySelector('input').getBoundingClientRect().top"
	for _, block := range []string{"end", "start"} {
		p.open(p.url)
		p.shows("aside", "is blocked")
		p.eval("document.querySelector('input').scrollIntoView({block: '" + block + "'})")
		before := p.eval(top)
		for _, test := range [][2]string{{"job", "has failed"}, {"nothing", "No object matches"}, {"api", "has converged"}} {
			p.find(test[0])
			p.shows("main", test[1])
			p.untilInView("input")
			p.until("Find to stay at "+before, "Math.abs("+top+" - "+before+") < 3")
		}
	}
}

func (p stillPage) checkAnswerIsInView() {
	setPaused := func(value string) {
		patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"steadwatch.tejo.dev/paused": %s}}}`, value)
		_, err := p.f.WebApps.Patch(p.Context(), "api", types.MergePatchType, patch, metav1.PatchOptions{})
		p.f.Must(err)
	}
	setPaused(`"a migration"`)
	p.open(p.url + "#" + p.key("api"))
	p.shows("aside", "is paused")
	p.eval("document.querySelector('#run').scrollIntoView({block: 'end'})")
	p.click("#run")
	p.shows("#run-result", "its reconciles are paused")
	p.untilInView("#run-result")

	setPaused("null")
	p.shows("aside", "has converged")
	p.f.Check("the refusal after the pause", e2e.Equal(p.eval("document.querySelector('#run-result').innerText"), ""))

	p.click("#worker summary")
	p.untilInView("#worker details p")
}

func (p stillPage) checkFocusIsInViewOfOldData() {
	p.open(p.url)
	p.shows("main", "is blocked", "1 to 100 of 122")
	p.eval("(row => (row.focus(), row.scrollIntoView()))(document.querySelector('#found').children[6])")
	p.isDown.Store(true)
	defer p.isDown.Store(false)
	p.shows("header", "This data is ")
	for p.eval("document.activeElement.id") != "run" {
		p.untilInView(":focus")
		perform(p.browser, chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(kb.ModifierShift)))
	}
	p.untilInView("#run")
}
