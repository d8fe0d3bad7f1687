package explain

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// teachingPage is docs/tutorials/pipeline.html in a browser. examples/lab/record tests what its recordings show.
type teachingPage struct {
	*browser
	url string
}

func (p teachingPage) want(expression, want string) {
	p.Helper()
	if got := p.eval(expression); !strings.Contains(got, want) {
		p.Fatalf("at %s, got %q for %s, want %q", p.eval("location.hash"), got, expression, want)
	}
}

func (p teachingPage) goTo(step string) {
	p.Helper()
	p.eval("location.hash = '" + step + "'")
	p.until("the step "+step, "document.querySelector('select').value + '/' + document.querySelector('input').value == '"+step+"'")
}

func TestTeachingPage(t *testing.T) {
	t.Parallel()
	p := teachingPage{newBrowser(t), "file://" + e2e.Root(t) + "/docs/tutorials/pipeline.html"}
	perform(p.browser, chromedp.Navigate(p.url+"#processing/3"))
	p.want("document.querySelector('#position').innerText", "3 of ")
	p.want("document.querySelector('.running').innerText", "c.queue.Add(key)")
	p.want("[...document.querySelectorAll('.workqueue .slot')].map(slot => slot.querySelectorAll('.chip').length)", "0,1,1,0")

	p.show(1366, 650, "light")
	p.walkThroughAllSteps()
	p.checkPredictions()
	p.checkFocusAfterAnAnswer()
	p.checkButtons()
	p.checkPlay()
	p.show(360, 740, "dark", &emulation.MediaFeature{Name: "prefers-reduced-motion", Value: "reduce"})
	p.walkThroughAllSteps()
	p.goTo("change/2")
	p.want("getComputedStyle(document.querySelector('.chip.new')).animationName", "none")
	p.checkSmallPhone()
	p.checkFocusAtTheEnds()
	p.checkHighlightIsInView()

	if *update {
		for _, scheme := range []string{"light", "dark"} {
			p.show(1280, 780, scheme, &emulation.MediaFeature{Name: "prefers-reduced-motion", Value: "reduce"})
			p.goTo("processing/3")
			p.eval("document.activeElement.blur(), scrollTo(0, 0)")
			p.picture("../../../docs/images/pipeline-" + scheme + ".png")
		}
	}
	for message := range p.console.Range {
		t.Errorf("got %s in the console, want nothing", message)
	}
	for url := range p.requested.Range {
		if url != p.url && !strings.HasPrefix(url.(string), "data:") {
			t.Errorf("the page requests %s, want nothing", url)
		}
	}
}

// hiddenEssentials lists the sentence, the running lines and the columns' headings that are off
// screen or covered.
const hiddenEssentials = `[...document.querySelectorAll('#sentence, .running, .pair h2')].filter(e => {
	const {left, top, height} = e.getBoundingClientRect()
	return !e.contains(document.elementFromPoint(left + 20, top + height / 2))
}).map(e => e.innerText)`

// walkThroughAllSteps presses the right arrow key from the first step to the last step, and then the left arrow key.
func (p teachingPage) walkThroughAllSteps() {
	type step struct {
		Sentence string
		Objects  int
	}
	var recording struct {
		Scenes []struct {
			ID    string
			Steps []json.RawMessage
		}
	}
	if err := json.Unmarshal([]byte(p.eval("document.querySelector('#recording').textContent")), &recording); err != nil {
		p.Fatal(err)
	}
	var steps []step
	for _, scene := range recording.Scenes {
		for _, data := range scene.Steps {
			s := step{Objects: strings.Count(string(data), `"Name":`)}
			if err := json.Unmarshal(data, &s); err != nil {
				p.Fatal(err)
			}
			steps = append(steps, s)
		}
	}

	p.goTo(recording.Scenes[0].ID + "/1")
	const placesOfParts = "[...document.querySelectorAll('.part')].map(part => [part.offsetLeft, part.offsetTop].join())"
	p.want("new Set("+placesOfParts+").size + ' places'", "7 places")
	for _, key := range []string{kb.ArrowRight, kb.ArrowLeft} {
		for _, s := range steps {
			p.want(`[document.querySelector('#sentence').innerText, document.querySelectorAll('.chip b').length + ' objects',
				'too wide: ' + (document.scrollingElement.scrollWidth > document.scrollingElement.clientWidth),
				'undefined: ' + /undefined|NaN|\[object/.test(document.body.innerText)]`,
				fmt.Sprintf("%s,%d objects,too wide: false,undefined: false", s.Sentence, s.Objects))
			p.want("'hidden: [' + "+hiddenEssentials+" + ']'", "hidden: []")
			p.press(key)
		}
		slices.Reverse(steps)
	}
}

func (p teachingPage) checkPredictions() {
	for key, want := range map[string]string{"1": "Your prediction was right", "3": "“Three times”, but the answer is “Once”"} {
		p.goTo("queued/3")
		p.want("document.querySelector('#question').innerText", "Predict:")
		p.press(key)
		p.want("document.querySelector('#verdict').innerText", want)
	}
}

func (p teachingPage) checkFocusAfterAnAnswer() {
	for _, key := range []string{" ", kb.Enter} {
		p.goTo("queued/3")
		p.eval("document.querySelector('#question button').focus()")
		p.press(key)
		p.want("[location.hash, document.activeElement.id]", "#queued/4,next")
		p.press(key)
		p.want("[location.hash, document.querySelector('#play').innerText]", "#queued/5,Play")
	}
}

// checkSmallPhone checks that each step starts with its sentence and its highlighted part in view, and that each part of
// the diagram can be scrolled to a place where nothing covers it.
func (p teachingPage) checkSmallPhone() {
	const covered = `(e => {
		const {left, top, bottom} = e.getBoundingClientRect()
		return [top + 3, bottom - 3].some(y => !e.contains(document.elementFromPoint(left + 20, y)))
	})`
	p.show(320, 568, "light", &emulation.MediaFeature{Name: "prefers-reduced-motion", Value: "reduce"})
	p.goTo("change/1")
	for p.eval("document.querySelector('#next').ariaDisabled") == "false" {
		p.press(kb.ArrowRight)
		p.want(`'covered: [' + ['#sentence', '#next', '.active'].filter(selector => {
			const first = document.querySelector(selector)
			return first && `+covered+`(first)
		}) + ']'`, "covered: []")
		p.want(`'covered: [' + [...document.querySelectorAll('.part')].filter(part => {
			part.scrollIntoView()
			return `+covered+`(part)
		}).map(part => part.className) + '], width: ' + document.scrollingElement.scrollWidth`, "covered: [], width: 320")
	}
}

// checkHighlightIsInView reaches every step with Next and by its address, and wants the sentence and the highlighted part in view.
func (p teachingPage) checkHighlightIsInView() {
	const walk = `(go => {
		const $ = selector => document.querySelector(selector)
		const steps = JSON.parse($('#recording').textContent).Scenes.flatMap(({ID, Steps}) => Steps.map((_, n) => '#' + ID + '/' + (n + 1)))
		return 'hidden: [' + steps.slice(1).filter(step => {
			go(step)
			return location.hash != step || ![$('#sentence'), $('.active') ?? $('#next')].every(` + isInView + `)
		}) + ']'
	})`
	sizes := append([]struct{ width, height int64 }{{375, 641}, {390, 844}, {1280, 480}, {667, 375}}, windowSizes...)
	for _, size := range sizes {
		p.Logf("in a window of %v", size)
		p.show(size.width, size.height, "light", &emulation.MediaFeature{Name: "prefers-reduced-motion", Value: "reduce"})
		// Each walk has a new document, because the browser limits how often a document may change its address.
		p.open(p.url)
		p.want(walk+"(() => document.querySelector('#next').click())", "hidden: []")
		p.open(p.url + "#silent/4")
		p.untilInView(".active")
		p.want(walk+"(step => (scrollTo(0, 0), history.replaceState(null, '', step), onhashchange()))", "hidden: []")
	}
}

// checkFocusAtTheEnds presses Back and Next once more than there are steps. The page must be at its last step.
func (p teachingPage) checkFocusAtTheEnds() {
	for _, end := range []struct{ button, away, step string }{
		{"next", kb.ArrowLeft, p.eval("location.hash.slice(1)")},
		{"back", kb.ArrowRight, p.eval("document.querySelector('option').value") + "/1"},
	} {
		p.goTo(end.step)
		p.press(end.away)
		p.eval("document.getElementById('" + end.button + "').focus()")
		p.press(kb.Enter + kb.Enter)
		p.want("[location.hash, document.activeElement.id, document.activeElement.ariaDisabled]", "#"+end.step+","+end.button+",true")
	}
}

func (p teachingPage) checkButtons() {
	for _, step := range []struct{ action, want string }{
		{"$('nav a[href=\"#resync\"]').click()", "#resync/1"},
		{"$('#next').click()", "#resync/2"},
		{"$('#back').click()", "#resync/1"},
		{"$('select').value = 'relist', $('select').dispatchEvent(new Event('change'))", "#relist/1"},
		{"$('input').value = 4, $('input').dispatchEvent(new Event('input'))", "#relist/4"},
	} {
		p.eval("($ => (" + step.action + "))(selector => document.querySelector(selector))")
		p.until("the result of "+step.action, "location.hash == '"+step.want+"'")
	}
}

func (p teachingPage) checkPlay() {
	const button = "document.querySelector('#play').innerText"
	p.goTo("queued/2")
	p.eval("document.querySelector('#back').focus()")
	p.press(" ")
	p.until("Space to press the focused button", "location.hash == '#queued/1'")
	p.eval("document.activeElement.blur()")
	p.press(" ")
	p.until("playing to stop at the question", "document.querySelector('#position').innerText.startsWith('3 of') && "+button+" == 'Play'")

	p.goTo("change/1")
	p.want("(document.querySelector('#play').click(), "+button+")", "Pause")
	p.want("(document.querySelector('#play').click(), "+button+")", "Play")
	p.eval("window.pausedAt = location.hash, setTimeout(() => window.hashLater = location.hash, 8000)") // longer than any step
	p.until("the page to stay at its step", "window.hashLater == window.pausedAt")
}
