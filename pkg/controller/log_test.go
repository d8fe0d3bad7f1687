package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/internal/writeerror"
)

func TestWhichFailuresAreLoggedAsErrors(t *testing.T) {
	services := corev1.Resource("services")
	conflict := fmt.Errorf("update: %w", apierrors.NewConflict(services, "web", errors.New("modified")))
	deleted := apierrors.NewNotFound(services, "web")
	terminating := apierrors.NewForbidden(services, "web", errors.New("the namespace is being terminated"))
	terminating.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
	times := func(n int, err error) []error { return slices.Repeat([]error{err}, n) }

	for name, test := range map[string]struct {
		results    []error
		wantErrors int
	}{
		"three conflicts":               {results: times(3, conflict)},
		"a conflict that lasts":         {results: times(5, conflict), wantErrors: 2},
		"a success between conflicts":   {results: []error{conflict, conflict, nil, conflict, conflict}},
		"a conflict and an error":       {results: []error{errors.Join(conflict, errDown)}, wantErrors: 1},
		"a retry in an hour":            {results: []error{RetryAfter(deleted, time.Hour)}, wantErrors: 1},
		"a terminal conflict":           {results: []error{TerminalError(conflict)}, wantErrors: 1},
		"a stale owner that lasts":      {results: times(4, writeerror.ErrOwnerStale), wantErrors: 1},
		"a NotFound that lasts":         {results: times(4, deleted), wantErrors: 1},
		"another object is missing":     {results: []error{apierrors.NewNotFound(services, "db")}, wantErrors: 1},
		"a namespace is deleted":        {results: append(times(20, terminating), errors.Join(terminating, deleted))},
		"an error during that deletion": {results: []error{errors.Join(terminating, errDown)}, wantErrors: 1},
		"another Forbidden": {
			results:    []error{apierrors.NewForbidden(services, "web", errDown)},
			wantErrors: 1,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueue(t, Options{})
			ctx, logged := testapi.WithLog(t.Context())

			for _, err := range test.results {
				q.Add(key("shop", "web"))
				q.ProcessNextItem(ctx, returning(err))
			}

			if got := strings.Count(logged(), "ERROR"); got != test.wantErrors {
				t.Errorf("%s: got %d errors, want %d:\n%s", name, got, test.wantErrors, logged())
			}
			if got := q.Entries(); len(got) != 1 || got[0].Last.ConsecutiveFailures == 0 {
				t.Errorf("%s: got the entries %+v, want one failing key", name, got)
			}
		})
	}
}
