package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// waitForExplanation waits until the explanation of the Website contains want, and returns the explanation.
func waitForExplanation(t *testing.T, process *controllertest.Process, want string) (got string) {
	t.Helper()
	poll.Eventually(t, "the explanation", func() error {
		response, err := http.Get("http://" + process.DebugAddress + "/debug/explain?kind=website&key=default/a")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if got = string(body); !strings.Contains(got, want) {
			return fmt.Errorf("got %s and the error %v, want %q", got, err, want)
		}
		return nil
	})
	return got
}
