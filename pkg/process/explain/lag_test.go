package explain

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestLagHasALineAndAdvice(t *testing.T) {
	late := watchStatus{
		Status: informer.Status{
			Resource:          "pods",
			LastWatchActivity: time.Now(),
			Lag:               45 * time.Second,
			Err:               errors.New("behind"),
		},
		affects: func(string) bool { return true },
	}
	s := &controllerState{watches: []watchStatus{late}}
	if got, want := s.watchActivity("prod"), "\npods at least 45s behind"; !strings.HasSuffix(got, want) {
		t.Errorf("got the step %q, want the line %q", got, want)
	}
	if got, want := late.advice(), "Changes arrive late"; !strings.HasPrefix(got, want) {
		t.Errorf("got the advice %q, want %q", got, want)
	}
}
