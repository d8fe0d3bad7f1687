package logfilter

import (
	"errors"
	"fmt"
	"net/url"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestWhatIsLogged(t *testing.T) {
	refused := func(path string) error { return &url.Error{Op: "Get", URL: path, Err: syscall.ECONNREFUSED} }
	a, b := errors.New("a"), errors.New("b")
	for _, c := range []struct {
		reason   string
		attempts []error // one every 20 seconds
		want     []string
	}{
		{"a success is not logged", []error{nil, nil}, nil},
		{"an outage", []error{a, a, a, a, a, nil, nil}, []string{"0s: failure", "1m0s: failure", "1m40s: recovery after 1m40s"}},
		{"another error is logged at once", []error{a, b}, []string{"0s: failure", "20s: failure"}},
		{"alternating errors are not news", []error{a, b, a}, []string{"0s: failure", "20s: failure"}},
		{"a flapping error", []error{a, nil, a, a, nil}, []string{
			"0s: failure", "20s: recovery after 20s", "1m0s: failure", "1m20s: recovery after 40s",
		}},
		{"the URL does not matter", []error{refused("/pods"), refused("/pods?watch=true")}, []string{"0s: failure"}},
		{"numbers do not matter", []error{errors.New("no response in 10s"), errors.New("no response in 20s")}, []string{"0s: failure"}},
		{"units do not matter", []error{errors.New("missing for 59s"), errors.New("missing for 1m19s")}, []string{"0s: failure"}},
		{
			"status codes matter",
			[]error{apierrors.NewServiceUnavailable("a"), apierrors.NewServiceUnavailable("b"), apierrors.NewBadRequest("a")},
			[]string{"0s: failure", "40s: failure"},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var filter Filter
			var got []string
			start := time.Now()
			for _, err := range c.attempts {
				if err != nil {
					if filter.Failure(err) {
						got = append(got, fmt.Sprint(time.Since(start), ": failure"))
					}
				} else if failedFor, shouldLog := filter.Success(); shouldLog {
					got = append(got, fmt.Sprint(time.Since(start), ": recovery after ", failedFor))
				}
				time.Sleep(20 * time.Second)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("%s (-want +got):\n%s", c.reason, diff)
			}
		})
	}
}
