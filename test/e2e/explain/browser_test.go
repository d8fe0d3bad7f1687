package explain

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// chromium is the headless browser that the tests share. It runs for as long as a test has a tab in it.
var chromium struct {
	sync.Mutex
	tabs int
	root context.Context
	stop func()
}

// useChromium returns the context of the shared browser, which runs at least until the test ends.
func useChromium(t *testing.T) context.Context {
	t.Helper()
	path := e2e.LookPath(t, "chromium")
	chromium.Lock()
	defer chromium.Unlock()
	if chromium.tabs == 0 {
		options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path),
			chromedp.DisableGPU, chromedp.Flag("disable-component-update", true), chromedp.StartTimeout(3*time.Minute))
		allocator, stopAllocator := chromedp.NewExecAllocator(context.Background(), options...)
		root, closeRoot := chromedp.NewContext(allocator)
		chromium.root, chromium.stop = root, func() { closeRoot(); stopAllocator() }
		if err := chromedp.Do(root); err != nil {
			chromium.stop()
			t.Fatal(err)
		}
	}
	chromium.tabs++
	t.Cleanup(func() {
		chromium.Lock()
		defer chromium.Unlock()
		if chromium.tabs--; chromium.tabs == 0 {
			chromium.stop()
		}
	})
	return chromium.root
}

// browser is a tab of the shared Chromium, with its own window, history and connections.
type browser struct {
	*testing.T
	tab       context.Context
	requested sync.Map // the keys are the URLs that the page has requested
	console   sync.Map // the keys are the page's console messages and uncaught exceptions
}

func newBrowser(t *testing.T) *browser {
	t.Helper()
	tab, closeTab := chromedp.NewContext(useChromium(t), chromedp.WithNewBrowserContext())
	t.Cleanup(closeTab)

	b := &browser{T: t, tab: tab}
	err := chromedp.Listen(tab, func(event any) {
		switch event := event.(type) {
		case *network.EventRequestWillBeSent:
			b.requested.Store(event.Request.URL, true)
		case *runtime.EventExceptionThrown, *runtime.EventConsoleAPICalled, *log.EventEntryAdded:
			b.console.Store(e2e.ToJSON(event), true)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	// Only one window has the focus, and the others would get no focus events.
	hasFocus := emulation.SetFocusEmulationEnabledParams{Enabled: true}
	if _, err := chromedp.Call(tab, emulation.SetFocusEmulationEnabled, hasFocus); err != nil {
		t.Fatal(err)
	}
	return b
}

// perform runs an action in the tab and returns its result.
func perform[T any](b *browser, action chromedp.Action[T]) T {
	b.Helper()
	result, err := chromedp.Run(b.tab, action)
	if err != nil {
		b.Fatal(err)
	}
	return result
}

// eval returns the value of a JavaScript expression as text.
func (b *browser) eval(expression string) string {
	b.Helper()
	return perform(b, chromedp.Evaluate[string]("String("+expression+")"))
}

// until waits until a JavaScript expression is true.
func (b *browser) until(what, expression string) {
	b.Helper()
	poll.Eventually(b, what, func() error {
		if got := b.eval(expression); got != "true" {
			return fmt.Errorf("got %s for %s, want true; the page shows:\n%s",
				got, expression, b.eval("document.body.innerText"))
		}
		return nil
	})
}

// shows waits until the text of the first element that matches selector contains all texts in want.
func (b *browser) shows(selector string, want ...string) {
	b.Helper()
	poll.Eventually(b, "the text of "+selector, func() error {
		return e2e.Contains(b.eval(fmt.Sprintf("document.querySelector(%q)?.innerText", selector)), want...)
	})
}

// open loads url anew, even if only its fragment differs from the current address.
func (b *browser) open(url string) {
	b.Helper()
	perform(b, chromedp.Navigate("about:blank"))
	perform(b, chromedp.Navigate(url))
}

func (b *browser) click(selector string) {
	b.Helper()
	b.eval(fmt.Sprintf("document.querySelector(%q).click()", selector))
}

func (b *browser) press(key string) { perform(b, chromedp.KeyEvent(key)) }

// find replaces the text in the live page's field Find by typing.
func (b *browser) find(text string) {
	b.Helper()
	b.eval("document.querySelector('input').focus(), document.querySelector('input').select()")
	b.press(kb.Backspace + text)
}

// show sets the size of the window and the color scheme, "light" or "dark".
func (b *browser) show(width, height int64, scheme string, features ...*emulation.MediaFeature) {
	b.Helper()
	var options []chromedp.EmulateViewportOption
	if *update { // only screenshots are worth four times the pixels
		options = append(options, chromedp.EmulateScale(2))
	}
	if width < 600 {
		options = append(options, chromedp.EmulateMobile)
	}
	perform(b, chromedp.EmulateViewport(width, height, options...))
	media := emulation.SetEmulatedMediaParams{
		Features: append(features, &emulation.MediaFeature{Name: "prefers-color-scheme", Value: scheme}),
	}
	if _, err := chromedp.Call(b.tab, emulation.SetEmulatedMedia, media); err != nil {
		b.Fatal(err)
	}
}

// picture writes a screenshot, reduced to its 256 most frequent colors, which halves the size of the file.
func (b *browser) picture(file string) {
	b.Helper()
	all, err := png.Decode(bytes.NewReader(perform(b, chromedp.CaptureScreenshot())))
	if err != nil {
		b.Fatal(err)
	}
	times, area := map[color.Color]int{}, all.Bounds()
	for x := range area.Dx() {
		for y := range area.Dy() {
			times[all.At(x, y)]++
		}
	}
	frequent := slices.SortedFunc(maps.Keys(times), func(a, b color.Color) int { return times[b] - times[a] })
	few := image.NewPaletted(area, frequent[:min(256, len(frequent))])
	index := map[color.Color]uint8{}
	for c := range times {
		index[c] = uint8(few.Palette.Index(c))
	}
	for x := range area.Dx() {
		for y := range area.Dy() {
			few.SetColorIndex(x, y, index[all.At(x, y)])
		}
	}
	var data bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&data, few); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(file, data.Bytes(), 0o600); err != nil {
		b.Fatal(err)
	}
}
