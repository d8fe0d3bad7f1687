package assume

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadThatStartedBeforeAWriteDoesNotResolveIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, a := NewUncertainKeys(), "a"
		u.Start(t.Context(), func(context.Context, string) error {
			time.Sleep(2 * time.Second)
			return nil
		})
		start := time.Now()
		u.Add(a)
		time.Sleep(time.Second)
		<-u.Add(a)
		if got, want := time.Since(start), 4*time.Second; got != want || u.Has(a) {
			t.Errorf("got the key resolved after %v (still uncertain: %t), want it after two reads, %v",
				got, u.Has(a), want)
		}
	})
}

func TestKeyThatCannotBeReadHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := NewUncertainKeys()
		bad := "bad"
		good := "good"
		u.Start(t.Context(), func(_ context.Context, key string) error {
			if key == bad {
				return errors.New("refused")
			}
			return nil
		})
		u.Add(bad)
		time.Sleep(time.Hour)
		u.Add(good)
		time.Sleep(2 * maxReadDelay)
		if !u.Has(bad) || u.Has(good) {
			t.Errorf("got bad uncertain: %t, and good uncertain: %t, want only bad", u.Has(bad), u.Has(good))
		}
	})
}
