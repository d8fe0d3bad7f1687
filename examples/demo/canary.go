package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// These constants are the controller's --watch-canary-interval and --watch-canary-fail-after. They
// are shorter than the defaults of 1 and 5 minutes, so that the demo does not have to wait as long.
const (
	canaryInterval  = 2 * time.Second
	canaryFailAfter = 5 * time.Second
)

// These constants are the beginnings of what readHealthz returns.
const (
	healthy       = "200 OK"
	watchesFailed = "503 Service Unavailable: watches failed"
)

func (d *demo) freezeAllWatches(ctx context.Context) error {
	d.step("Fault 2, continued: the proxy freezes all watches, also new ones, so reopening a watch no longer helps.")
	fmt.Fprintln(d, "Steadwatch's canary writes a Lease, and /healthz fails if no watch delivers that write. A plain ping would pass.")
	fmt.Fprintf(d, "The demo has shortened the canary's interval from 1 min to %.0f s, and its time to fail from 5 min to %.0f s.\n",
		canaryInterval.Seconds(), canaryFailAfter.Seconds())
	if err := d.waitForHealthz(ctx, healthy); err != nil {
		return err
	}
	repair := d.proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
	defer repair()
	if err := d.waitForHealthz(ctx, watchesFailed); err != nil {
		return err
	}

	fmt.Fprintln(d, "After three failed probes, a kubelet would restart the controller, and a standby would take over.")
	fmt.Fprintln(d, "The demo repairs the proxy instead.")
	repair()
	return d.waitForHealthz(ctx, healthy)
}

// waitForHealthz prints the result of the controller's /healthz until the result begins with want.
func (d *demo) waitForHealthz(ctx context.Context, want string) error {
	return d.until(ctx, func() (string, bool) {
		got, err := readHealthz(d.healthzURL)
		if err != nil {
			return err.Error(), false
		}
		return "/healthz: " + got, strings.HasPrefix(got, want)
	})
}

// readHealthz requests url, and returns the HTTP status followed by the checks that have failed.
func readHealthz(url string) (string, error) {
	client := http.Client{Timeout: 5 * time.Second} // the timeout of the Deployment's probe
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "", err
	}
	result := response.Status
	for line := range strings.Lines(string(body)) {
		if failure, found := strings.CutPrefix(line, "[-]"); found {
			result += ": " + strings.TrimSpace(failure)
		}
	}
	return result, nil
}
