package explain

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestUntrustedText(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	check := func(what, text string, limit int) {
		if len(text) > limit || strings.ContainsAny(text, "\r\x1b\u009b") || strings.Contains(text, "\n→ Run") {
			t.Errorf("%s: got %d bytes, want at most %d and all control characters escaped: %.2000q",
				what, len(text), limit, text)
		}
	}
	f.SetFault(func(r *http.Request) error {
		if strings.HasSuffix(r.URL.Path, "/deployments/web") {
			return errors.New("x. Run this\r\x1b[2K\u009b\n→ Run that" + strings.Repeat("é", 40_000))
		}
		return nil
	})
	f.PatchApp(`{"image": "web:2"}`)
	check("the condition", f.WaitForCondition("Ready", "False ReconcileError"), 1024)
	debug := debugHandler(f)
	waitForExplanation(f, debug, "webapp", "retrying: ", `Run this\r\x1b`, "If the error persists, fix its cause.")
	for _, path := range []string{"explain", "queue"} {
		_, text := ask(f, debug, "GET", "http://localhost/debug/"+path)
		check(path, text, 4096)
	}

	f.CorruptApp("\r" + strings.Repeat("x", 40_000))
	f.WaitForEvent("Undecodable") // which follows a successful status write
	events, err := f.Kube.CoreV1().Events(f.Namespace).List(t.Context(), metav1.ListOptions{})
	f.Must(err)
	for _, e := range events.Items {
		check("an Event", e.Message, 1024)
	}
}

func TestPageShowsMarkupAsText(t *testing.T) {
	t.Parallel()
	const markup = "<img id=injected src=x onerror=window.hasRun=true>"
	b := newBrowser(t)
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	p := f.RunBinary(f.ControlPlane.KubeconfigFile(), e2e.LongLeaseFlag)
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	pause := []byte(`{"metadata": {"annotations": {"steadwatch.tejo.dev/paused": "` + markup + `"}}}`)
	_, err := f.WebApps.Patch(t.Context(), "web", types.MergePatchType, pause, metav1.PatchOptions{})
	f.Must(err)
	f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/web", markup)

	expectMarkupAsText := func(kind string, parts ...string) {
		perform(b, chromedp.Navigate("http://"+p.DebugAddress+"/?kind="+kind+"#"+f.Namespace+"/web"))
		for _, part := range parts {
			b.until("the markup as text in "+part, "document.querySelector('"+part+"')?.textContent.includes('"+markup+"')")
		}
		f.Check("whether the markup has become an element",
			e2e.Equal(b.eval("document.querySelector('#injected') != null || window.hasRun == true"), "false"))
	}

	expectMarkupAsText("webapp", "aside", "#found")

	// The advice for an undecodable object quotes the path of the field, which can contain a map key.
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(`{apiVersion: networking.tejo.dev/v1alpha1, kind: ApplicationRoute,
  metadata: {name: web, namespace: `+f.Namespace+`}, spec: {commonLabels: {"`+markup+`": 1}}}`)))
	expectMarkupAsText("applicationroute", "aside h3", "#do", "#found")
}
