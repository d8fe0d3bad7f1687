package explain

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestObjectListIsReusedInProportionToItsCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shared sharedObjectList
		get := func(cost time.Duration) *objectList {
			return shared.get(func() *objectList {
				s := &objectList{overview: overview{Now: time.Now()}, keys: 10_000}
				time.Sleep(cost)
				return s
			})
		}
		const cost = 30 * time.Millisecond
		first := get(cost)

		time.Sleep(2 * time.Second)
		if got, want := get(cost).pipeline(filter{}).Age, 2*time.Second+cost; got != want {
			t.Errorf("got the age %v, want the same list with the age %v", got, want)
		}
		time.Sleep(time.Second)
		slow := get(time.Second)
		if slow == first {
			t.Error("got the same list after 100 times its cost, want a new one")
		}
		time.Sleep(5 * time.Second)
		if get(cost) == slow {
			t.Error("got the list of a busy process again after 6s, want a new one")
		}
	})
}

func TestOffsetSelectsAPage(t *testing.T) {
	s := &objectList{}
	for n := range 250 {
		s.diagnoses = append(s.diagnoses, diagnosis{Key: fmt.Sprint(n)})
	}
	for offset, want := range map[int]string{-100: "100 from 0", 100: "100 from 100", 200: "50 from 200", 900: "50 from 200"} {
		p := s.pipeline(filter{offset: offset})
		if got := fmt.Sprint(len(p.Objects), " from ", p.Objects[0].Key); got != want || p.Matches != 250 {
			t.Errorf("offset %d: got %s of %d objects, want %s of 250", offset, got, p.Matches, want)
		}
	}
}
