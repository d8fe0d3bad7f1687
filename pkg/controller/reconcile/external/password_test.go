package external_test

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/external"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

var errDown = errors.New("the connection was refused")

// account is a Secret and the system that checks its password. Every call of either can fail.
type account struct {
	coreclient.SecretInterface
	secret   corev1.Secret
	password string
	sets     int

	calls, failsFrom int  // the calls fail from this number on, unless it is 0
	losesAnswer      bool // the first failing call takes effect
}

func (a *account) call(effect func()) error {
	a.calls++
	fails := a.failsFrom > 0 && a.calls >= a.failsFrom
	if !fails || (a.losesAnswer && a.calls == a.failsFrom) {
		effect()
	}
	if fails {
		return errDown
	}
	return nil
}

func (a *account) Get(context.Context, string, metav1.GetOptions) (*corev1.Secret, error) {
	return a.secret.DeepCopy(), a.call(func() {})
}

func (a *account) Update(_ context.Context, secret *corev1.Secret, _ metav1.UpdateOptions) (*corev1.Secret, error) {
	return secret, a.call(func() { a.secret = *secret.DeepCopy() })
}

func (a *account) published() string { return string(a.secret.Data[external.PasswordKey]) }

func (a *account) ensure(t *testing.T, version string) error {
	return external.EnsurePassword(t.Context(), a, "db", external.Password{
		Version: version,
		Works: func(_ context.Context, password string) (works bool, _ error) {
			err := a.call(func() { works = password == a.password })
			return works && err == nil, status.CheckFailed(err, time.Hour)
		},
		Set: func(_ context.Context, password string) error {
			return a.call(func() {
				a.password = password
				a.sets++
			})
		},
	})
}

// expectWorking calls EnsurePassword without faults. sets counts all passwords that the system has got.
func (a *account) expectWorking(t *testing.T, version string, sets int) {
	t.Helper()
	a.failsFrom = 0
	err := a.ensure(t, version)
	if err != nil || a.published() == "" || a.published() != a.password || a.sets != sets || len(a.secret.Data) != 2 {
		t.Fatalf("got the error %v, the Secret %q, and the password %q after %d changes, want it published after %d",
			err, a.secret.Data, a.password, a.sets, sets)
	}
}

func TestRotationSurvivesAnOutageFromEachCallOn(t *testing.T) {
	const calls = 6 // get, store, log in, set, log in, publish
	for _, losesAnswer := range []bool{false, true} {
		for failsFrom := 1; failsFrom <= calls; failsFrom++ {
			a := &account{losesAnswer: losesAnswer}
			a.expectWorking(t, "", 1)
			old := a.password
			a.calls, a.failsFrom = 0, failsFrom
			for range 2 {
				if err := a.ensure(t, "2"); !errors.Is(err, errDown) {
					t.Fatalf("call %d fails: got %v, want its error", failsFrom, err)
				}
			}
			isStored := a.password == a.published() || a.password == string(a.secret.Data["next-password"])
			if !isStored || (a.password == old && a.published() != old) {
				t.Errorf("call %d fails: got the Secret %q, want the old password until the new one works", failsFrom, a.secret.Data)
			}
			a.expectWorking(t, "2", 2)
			a.expectWorking(t, "2", 2)
		}
	}
}

func TestRestoredSecretDoesNotReviveItsPassword(t *testing.T) {
	a := &account{}
	a.expectWorking(t, "1", 1)
	backup := a.secret.DeepCopy()
	a.expectWorking(t, "2", 2)

	a.secret = *backup.DeepCopy()
	a.expectWorking(t, "1", 3)

	if a.password == string(backup.Data[external.PasswordKey]) {
		t.Error("got the revoked password, want a new one")
	}
}

func TestPasswordThatDoesNotWorkIsNotPublished(t *testing.T) {
	a, tried := &account{}, map[string]bool{}
	for range 3 {
		err := external.EnsurePassword(t.Context(), a, "db", external.Password{
			Works: func(context.Context, string) (bool, error) { return false, nil },
			Set: func(_ context.Context, password string) error {
				tried[password] = true
				return nil
			},
		})
		if err == nil || a.published() != "" || len(tried) != 1 {
			t.Fatalf("got the error %v, the Secret %q and the passwords %v, want an error and one unpublished password",
				err, a.secret.Data, tried)
		}
	}
}

func TestFailedLoginKeepsReadyOnlyOutsideARotation(t *testing.T) {
	for name, test := range map[string]struct {
		change    func(*account)
		failsFrom int
		wantReady bool
	}{
		"nothing has changed":        {func(*account) {}, 2, true},
		"the password is rejected":   {func(a *account) { a.password = "other" }, 4, false},
		"the next password is set":   {func(a *account) { a.password = "other" }, 6, false},
		"the Secret has no password": {func(a *account) { a.secret.Data = nil }, 3, false},
	} {
		a, ready := &account{}, status.Ready("Available", "the password works")
		var conditions []metav1.Condition
		a.expectWorking(t, "", 1)
		status.Set(&conditions, 1, ready)
		test.change(a)
		a.calls, a.failsFrom = 0, test.failsFrom

		err := a.ensure(t, "")

		status.Set(&conditions, 1, status.Combine(ready, err))
		if got := meta.IsStatusConditionTrue(conditions, status.ConditionReady); got != test.wantReady || !errors.Is(err, errDown) {
			t.Errorf("%s: got Ready=%t and the error %v, want %t and the error of the login", name, got, err, test.wantReady)
		}
	}
}
