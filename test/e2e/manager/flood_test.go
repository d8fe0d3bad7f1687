//go:build linux

package manager

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// Any pod can reach the ports of the metrics and the probes, unless a NetworkPolicy prevents that.
func TestLeaderSurvivesFloodsOfItsOpenPorts(t *testing.T) {
	const unfinished = "GET /metrics HTTP/1.1\r\nHost: a\r\n"
	// Each field costs the server far more memory than its few bytes. These fields stay just below the limit.
	var tinyFields strings.Builder
	for n := 0; tinyFields.Len() < 8000; n++ {
		tinyFields.WriteString(strconv.FormatInt(int64(n), 36) + ":\n")
	}
	metrics := func(p *e2e.Process) string { return p.MetricsAddress }
	probes := func(p *e2e.Process) string { return p.HealthAddress }

	for _, test := range []struct {
		name        string
		address     func(*e2e.Process) string
		connections int
		request     string
		limitMiB    int
	}{
		{
			name:        "unfinished headers of 1 MB to the metrics",
			address:     metrics,
			connections: 700,
			request:     unfinished + "A: " + strings.Repeat("a", 1e6),
			limitMiB:    128,
		},
		{
			name:        "unfinished headers of 1 MB to the probes",
			address:     probes,
			connections: 700,
			request:     unfinished + "A: " + strings.Repeat("a", 1e6),
			limitMiB:    128,
		},
		// see SECURITY.md
		{
			name:        "unfinished headers of many fields",
			address:     probes,
			connections: 700,
			request:     unfinished + tinyFields.String(),
			limitMiB:    384,
		},
		{
			name:        "scrapes",
			address:     metrics,
			connections: 1500,
			request:     unfinished + "Accept-Encoding: gzip\r\n\r\n",
			limitMiB:    128,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.Env = []string{fmt.Sprint("MEMORY_LIMIT=", 512<<20)} // as in the Deployment
			p := f.RunBinary(f.ControlPlane.KubeconfigFile(), e2e.LongLeaseFlag)
			f.CreateApp()
			f.WaitForDeployment("created", e2e.HasImage("web:1"))
			f.WaitForProbe("http://" + p.HealthAddress + "/readyz")

			stop := flood(f, test.address(p), test.connections, test.request)
			defer stop()

			start := time.Now()
			f.PatchApp(`{"image": "web:2"}`)
			f.WaitForDeployment("changed during the flood", e2e.HasImage("web:2"))
			editTime := time.Since(start)
			for _, probe := range []string{"/healthz", "/readyz"} {
				f.Check(probe, e2e.Equal(e2e.HTTPGet("http://"+p.HealthAddress+probe), "ok"))
			}
			stop()
			peak := f.PeakRSSMiB(p)
			t.Logf("peak RSS %d MiB, and the edit took %s", peak, editTime.Round(time.Millisecond))
			if peak >= test.limitMiB {
				t.Errorf("got a peak RSS of %d MiB, want less than %d", peak, test.limitMiB)
			}
		})
	}
}

// flood opens all connections to a local address, and then sends the request on each of them at once. It returns when the
// requests are sent or refused. The connections stay open until stop is called, or until the server closes them.
func flood(f *e2e.Fixture, address string, count int, request string) (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var connections []net.Conn
	for range count {
		connection, err := net.Dial("tcp", address)
		f.Must(err)
		context.AfterFunc(ctx, func() { connection.Close() })
		connections = append(connections, connection)
	}
	var sending, reading sync.WaitGroup
	for _, connection := range connections {
		// Both calls fail when the server or the test closes the connection.
		sending.Go(func() { _, _ = io.WriteString(connection, request) })
		reading.Go(func() { _, _ = io.Copy(io.Discard, connection) })
	}
	sending.Wait()
	return func() {
		cancel()
		reading.Wait()
	}
}
