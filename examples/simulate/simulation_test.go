package main

import (
	"bytes"
	"image/png"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The figures of these workloads can be worked out by hand. An asterisk stands for a figure that depends on the jitter.
func TestReport(t *testing.T) {
	tests := []struct{ name, args, want string }{
		{
			name: "a backlog",
			args: "--keys count=100,takes=1s --workers 2 --workers-per-namespace 2 --duration 100s --edit-interval 0",
			want: `1m40s with --workers=2 client-go client-go, capped Steadwatch
--keys count=100,takes=1s
 all converged after 50s 50s 50s
 reconciles 100 100 100
 workers held, mean 1.00 1.00 1.00
`,
		},
		{
			name: "too little time",
			args: "--keys count=100,takes=3s --workers 1 --duration 10s --edit-interval 0",
			want: `10s with --workers=1 client-go client-go, capped Steadwatch
--keys count=100,takes=3s
 all converged after 97 did not 97 did not 97 did not
 reconciles 4 4 4
 workers held, mean 1.00 1.00 1.00
`,
		},
		{
			name: "periodic keys, and edits that find a free worker",
			args: "--keys count=2,takes=1s,every=9s --duration 95s",
			want: `1m35s with --workers=5 client-go client-go, capped Steadwatch
--keys count=2,takes=1s,every=9s
 all converged after 1s 1s 1s
 longest interval between two reconciles 10s 10s 10s
 reconciles 20 20 20
 workers held, mean 0.21 0.21 0.21
edits: 9
 latency, median 5ms 5ms 5ms
 latency, 90th percentile 5ms 5ms 5ms
 latency, longest 5ms 5ms 5ms
`,
		},
		{
			// client-go's backoff is 5 ms × (2^n - 1) after n failures, so its 15th attempt is at 82 s.
			name: "an error that asks for a delay",
			args: "--keys count=1,takes=1ms,outage=50s,retry-after=20s --duration 100s --edit-interval 0",
			want: `1m40s with --workers=5 client-go client-go, capped Steadwatch
--keys count=1,takes=1ms,outage=50s,retry-after=20s
 all converged, after the end of the outage 32s * 10s
 reconciles 15 * 4
 calls per second while failing, mean 0.3 * 0.1
 calls in the busiest second 8 * 1
 workers held, mean 0.00 0.00 0.00
`,
		},
	}
	spaces := regexp.MustCompile(` +`)
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder

			if err := run(t, mustParse(t, test.args), &out); err != nil {
				t.Fatal(err)
			}

			want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(test.want), `\*`, `\S+`) + "$")
			if got := spaces.ReplaceAllString(out.String(), " "); !want.MatchString(got) {
				t.Errorf("got the report:\n%s\nwant:\n%s", got, test.want)
			}
		})
	}
}

func TestTimeoutBoundsTheWaitOfAnEdit(t *testing.T) {
	c := mustParse(t, "--keys count=10,takes=1h,namespaces=2 --reconcile-timeout 20s")

	ours := compare(t, c).steadwatch

	if got := ours.editAt(100).latency; got < 15*time.Second || got > 21*time.Second {
		t.Errorf("the slowest edit took %s, want about the timeout of 20s", got)
	}
}

// docs/reference/queue.md shows this simulation.
func TestEditsBesideAHungAndABusyNamespace(t *testing.T) {
	c := mustParse(t, "--keys count=1,namespace=shop --keys count=10,takes=15m,failing,namespace=hung "+
		"--keys count=4000,takes=1.1s,priority=normal,namespace=busy")

	results := compare(t, c)

	if got := results.steadwatch.editAt(100).latency; got > 1200*time.Millisecond {
		t.Errorf("with our queue, the slowest edit took %s, want at most one reconcile of the busy namespace", got)
	}
	if got := results.clientGo.editAt(100).latency; got < 29*time.Minute {
		t.Errorf("with client-go's queue, the slowest edit took %s, want over 29 minutes", got)
	}
}

// This is the third fault in the README.
func TestRecoveryAfterAnOutage(t *testing.T) {
	c := mustParse(t, "--keys count=100,outage=15m")

	results := compare(t, c)

	for name, r := range map[string]*result{"our queue": results.steadwatch, "the capped rate limiter": results.cappedClientGo} {
		if got := r.groups[0].converged; len(got) != 100 || got[99] > 15*time.Minute+31*time.Second {
			t.Errorf("with %s, keys converge at %v, want 100 within the maximum delay after the outage", name, got)
		}
	}
	if got := results.clientGo.groups[0].converged; len(got) != 100 || got[99] < 20*time.Minute {
		t.Errorf("with client-go's queue, keys converge at %v, want 100, the last over 5 minutes after the outage", got)
	}
}

func TestFIFOFlagSelectsTheOrderOfClientGo(t *testing.T) {
	const backlog = "--keys count=1000,takes=1s --workers 1 --duration 5m"

	fair, fifo := compare(t, mustParse(t, backlog)), compare(t, mustParse(t, backlog+" --queue-fifo"))

	if got := fair.steadwatch.editAt(50).latency; got > 2*time.Second {
		t.Errorf("with the default order, the median edit took %s, want about one reconcile", got)
	}
	if got, want := fifo.steadwatch.editAt(50), fifo.clientGo.editAt(50); got != want {
		t.Errorf("with the FIFO, got the median edit %+v, want the same as with client-go: %+v", got, want)
	}
}

func TestPlot(t *testing.T) {
	for _, args := range []string{"--keys count=10,outage=1m --duration 2m", "--keys count=1,failing --duration 1s --edit-interval 0"} {
		file := filepath.Join(t.TempDir(), "plot.png")

		if err := run(t, mustParse(t, args+" --plot "+file), io.Discard); err != nil {
			t.Fatalf("%s: %v", args, err)
		}

		image, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := png.Decode(bytes.NewReader(image)); err != nil {
			t.Errorf("%s: the plot is no PNG: %v", args, err)
		}
	}
}

// main uses package testing to get a fake clock. The output of that package, such as PASS, must not
// appear.
func TestProgramPrintsOnlyTheReport(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the program, which takes too long for -short")
	}

	out, err := exec.CommandContext(t.Context(), "go", "run", ".", "--keys", "count=1", "--workers", "2").Output()

	if got := string(out); err != nil || !strings.HasPrefix(got, "30m0s with --workers=2") || !strings.HasSuffix(got, "5ms\n") {
		t.Errorf("got %q and the error %v, want a report", got, err)
	}
}

func TestCommandsInTheDocsAreValid(t *testing.T) {
	t.Chdir("../..")
	docs, err := os.ReadFile("docs/guides/tune-the-queue.md")
	if err != nil {
		t.Fatal(err)
	}

	commands := regexp.MustCompile(`make simulate ARGS="([^"]+)"`).FindAllStringSubmatch(string(docs), -1)

	if len(commands) < 3 {
		t.Errorf("got %d commands, want at least one for each of the three examples", len(commands))
	}
	for _, command := range commands {
		mustParse(t, command[1])
	}
}
