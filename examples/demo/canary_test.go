package main

import (
	"context"
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

func TestOnlyAFailedCanaryEndsTheWaitForIt(t *testing.T) {
	for failedCheck, wantError := range map[string]bool{"watches": false, "reconciles": true, "none": true} {
		var checks []canary.Check
		for _, name := range []string{"leader-election", "watches", "reconciles"} {
			checks = append(checks, canary.Check{Name: name, Check: func() error {
				if name == failedCheck {
					return errors.New("the reason")
				}
				return nil
			}})
		}
		server := httptest.NewServer(canary.Healthz(checks...))
		defer server.Close()
		d := &demo{narrator: &narrator{start: time.Now()}, healthzURL: server.URL + "/healthz"}
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // so that the demo polls only once

		if err := d.waitForHealthz(ctx, watchesFailed); (err != nil) != wantError {
			t.Errorf("the failed check is %s: got the error %v, want an error: %t", failedCheck, err, wantError)
		}
	}
}
