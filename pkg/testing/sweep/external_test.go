package sweep_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

var allExternalFaults = []sweep.ExternalFault{sweep.StaleReads, sweep.Throttling}

// sweepQuickly is like sweepRuns, with a verbose report and short idle periods.
func sweepQuickly(t *testing.T, s sweep.Scenario, runs string) (*sweep.Report, error) {
	t.Helper()
	s.ControlPlane, s.Baselines = plane.ForTest(t), 2
	s.Settle, s.Timeout = time.Second, 3*time.Second
	if s.External != nil && len(s.External.StateCommand) > 0 {
		// The command runs before and after each call, and a step must end within three times the timeout.
		s.Timeout = 10 * time.Second
	}
	return sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile(runs), Verbose: true})
}

func testExternalBug(t *testing.T, name string, a api, objects ...string) {
	t.Helper()
	b := externalBugs[name]
	s := operator{api: a, key: b.key, bug: name}.scenario(objects...)
	s.External.Faults = allExternalFaults
	report, err := sweepQuickly(t, s, "^"+b.run+"$")
	if got := expect(t, report, err, "Cause 1 of", "external.databases/"+b.want); err != nil || strings.Contains(got, apiToken) {
		t.Error("got an error or a credential")
	}
}

func TestExternalLeak(t *testing.T) {
	t.Parallel()
	testExternalBug(t, "finalizer removed first", restAPI, "shop")
}

func TestExternalDuplicateWithOnePath(t *testing.T) {
	t.Parallel()
	testExternalBug(t, "creation after an early 404", rpcAPI, "shop", "blog")
}

// A fault changes the order of the creations, and so the ID that each database gets.
func TestExternalOrderIsNoFinding(t *testing.T) {
	t.Parallel()
	s := operator{api: restAPI, key: "tag"}.scenario("shop", "blog")
	s.External.Faults = allExternalFaults
	s.ControlPlane, s.Baselines = plane.ForTest(t), 2
	report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("step1-(failed|throttled|lost-after)-create-external")})
	expect(t, report, err, "0 of 6 runs have findings. Passed: 6,")
}

func TestFinalizerWithoutExternal(t *testing.T) {
	t.Parallel()
	s := operator{api: restAPI, key: "name", isDirect: true}.scenario("shop")
	s.External = nil
	report, err := sweepQuickly(t, s, "step2-restart")
	expect(t, report, err, "state outside the cluster, which these finalizers may guard (set external to compare it): "+databaseFinalizer)
}

func TestCallsArriveUnchanged(t *testing.T) {
	t.Parallel()
	const (
		request = "PATCH /a%2Fb//c?z=1;y=%zz&a HTTP/1.1\r\nHost: cloud.test\r\nAuthorization: Bearer x\r\nContent-Length: 4\r\n" +
			"X-Forwarded-For: 192.0.2.1\r\nX-Twice: 1\r\nX-Twice: 2\r\n\r\n\x00\xff\r\n"
		body = "\x1f\x8b is not valid gzip"
	)
	header := http.Header{
		"Content-Encoding": {"gzip"}, "Content-Length": {strconv.Itoa(len(body))}, "Content-Type": {"a/b"}, "Date": {"today"},
		"Location": {"/elsewhere"}, "Set-Cookie": {"a=1", "b=2"},
	}
	s := operator{}.scenario("shop")
	s.Actor = serve(func() http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/state" {
				_, _ = io.WriteString(w, "{}")
				return
			}
			if got, err := httputil.DumpRequest(r, true); err != nil || string(got) != request {
				t.Errorf("got the request %q and the error %v, want %q", got, err, request)
			}
			maps.Copy(w.Header(), header)
			w.WriteHeader(http.StatusFound)
			_, _ = io.WriteString(w, body)
		})
	})
	s.Controller = func(ctx context.Context, _ *rest.Config) error {
		connection, err := new(net.Dialer).DialContext(ctx, "tcp", sweep.Expand(ctx, proxyAddress))
		if err != nil {
			return err
		}
		defer connection.Close()
		_, _ = io.WriteString(connection, request) // a failure shows in the response
		response, err := http.ReadResponse(bufio.NewReader(connection), nil)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		got, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusFound || string(got) != body || !reflect.DeepEqual(response.Header, header) {
			t.Errorf("got the response %+v with the body %q and the error %v", response, got, err)
		}
		return errors.New("done")
	}
	report, err := sweepQuickly(t, s, "")
	expect(t, report, err, "the controller failed: done")
}

func TestFakeThatDoesNotWork(t *testing.T) {
	t.Parallel()
	answers := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }
	}
	hangs := func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a closed connection only after the body
		<-r.Context().Done()
	}
	exits := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for name, test := range map[string]struct {
		state, calls http.HandlerFunc
		want         string
	}{
		"down":            {nil, nil, "connection refused: start the fake as the actor"},
		"state hangs":     {hangs, nil, "cannot read the state of the fake at /state: no complete response within the timeout of 3s"},
		"wrong path":      {http.NotFound, nil, "got status 404: check external.state"},
		"malformed state": {answers("<html>" + apiToken), nil, "the response is not a JSON object"},
		"huge state":      {answers(strings.Repeat(" ", 2<<20)), nil, "larger than the limit of 1 MiB"},
		"call hangs":      {answers("{}"), hangs, "the fake does not answer GET /databases/: no complete response"},
		"call is dropped": {answers("{}"), exits, "the fake does not answer GET /databases/: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := operator{api: restAPI, key: "name"}.scenario("shop")
			s.External.State += "?token=" + apiToken
			s.Actor = serve(func() http.Handler {
				mux := http.NewServeMux()
				mux.Handle("/state", test.state)
				if test.calls != nil {
					mux.Handle("/", test.calls)
				}
				return mux
			})
			if test.state == nil {
				s.Actor = nil
			}
			report, err := sweepQuickly(t, s, "")
			got := expect(t, report, err, "error: external: ", test.want)
			if strings.Contains(got, "\nexternal: ") || strings.Contains(got, "Passed") || strings.Contains(got, apiToken) {
				t.Error("want one error, without a credential or a passed run")
			}
		})
	}
}

func TestInvalidExternal(t *testing.T) {
	const url = "http://" + fakeAddress
	for _, test := range []struct {
		external sweep.External
		want     string
	}{
		{sweep.External{}, "url: want the address of the fake"},
		{sweep.External{URL: fakeAddress}, "url: want the address of the fake"},
		{sweep.External{URL: "http://127.0.0.1:$PROT1"}, "url: want the address of the fake"},
		{sweep.External{URL: "http://me:" + apiToken + "@" + fakeAddress}, "url: remove the user"},
		{sweep.External{URL: "http://127.0.0.1:8080", State: "/state"}, "url: concurrent runs would share one state"},
		{sweep.External{URL: url}, "state: want the path"},
		{sweep.External{URL: url, State: url + "/state"}, "state: want the path"},
		{sweep.External{URL: url, State: "/state", Listen: "http://" + proxyAddress}, "listen: want a loopback address"},
		{sweep.External{URL: url, State: "/state", Listen: ":$PORT2"}, "listen: want a loopback address"},
		{sweep.External{URL: url, State: "/state", Listen: "127.0.0.1:8080"}, "listen: concurrent runs cannot share a port"},
		{sweep.External{URL: url, State: "/state", Listen: "localhost:$PORT1"}, "listen: the fake has this port"},
		{sweep.External{URL: url, State: "/state", Faults: allExternalFaults}, "faults: these faults are injected"},
		{sweep.External{URL: url, State: "/state", Faults: []sweep.ExternalFault{"429"}}, `faults: got "429", want stale or throttled`},
		{sweep.External{URL: url, State: "/state", StateCommand: []string{"true"}}, "stateCommand: remove either"},
		{sweep.External{URL: "tcp://" + fakeAddress, State: "/state"}, "stateCommand: with tcp"},
		{sweep.External{URL: "tcp://127.0.0.1", StateCommand: []string{"true"}}, "url: want only a host and a port"},
		{sweep.External{URL: "tcp://" + fakeAddress, StateCommand: []string{"true"}, Faults: allExternalFaults}, "faults: these"},
		{sweep.External{StateCommand: []string{"true"}}, "stateCommand: concurrent runs would share one state"},
		{sweep.External{URL: url, State: "/state", Hosts: []string{"a.invalid"}}, "hosts: set listen"},
		{sweep.External{URL: url, State: "/state", Listen: proxyAddress, Hosts: []string{"https://a.invalid"}}, "hosts[0]: want a name"},
	} {
		s := operator{}.scenario("shop")
		s.External = &test.external
		_, err := sweep.Run(t.Context(), s, sweep.Options{})
		if err == nil || !strings.HasPrefix(err.Error(), "external."+test.want) || strings.Contains(err.Error(), apiToken) {
			t.Errorf("%+v: got the error %v, want %q", test.external, err, test.want)
		}
	}
}
