package explain

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestSurveyIsReusedInProportionToItsCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shared sharedSurvey
		get := func(cost time.Duration) *survey {
			return shared.get(func() *survey {
				s := &survey{overview: overview{Now: time.Now()}, keys: 10_000}
				time.Sleep(cost)
				return s
			})
		}
		const cost = 30 * time.Millisecond
		first := get(cost)

		time.Sleep(2 * time.Second)
		if got, want := get(cost).pipeline(filter{}).Age, 2*time.Second+cost; got != want {
			t.Errorf("got the age %v, want the same survey with the age %v", got, want)
		}
		time.Sleep(time.Second)
		slow := get(time.Second)
		if slow == first {
			t.Error("got the same survey after 100 times its cost, want a new one")
		}
		time.Sleep(4 * time.Second)
		if get(cost) == slow {
			t.Error("got the survey of a busy process again after 5s, want a new one")
		}
	})
}

func TestOffsetSelectsAPage(t *testing.T) {
	s := &survey{}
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

func TestListTakesAFailingPodFromTheStatus(t *testing.T) {
	const rest = " (container app of pod web-1). For more: kubectl describe pod web-1 -n prod"
	for message, want := range map[string]verdict{
		"cannot pull the image web:1" + rest:                blocked,
		"exits with code 1" + rest:                          blocked,
		"Unschedulable: Insufficient cpu" + rest:            blocked,
		"not started: ContainerCreating" + rest:             progressing,
		"readiness probe on port 8080 does not pass" + rest: progressing,
		"1 of 2 pods are available":                         progressing,
	} {
		synctest.Test(t, func(t *testing.T) {
			condition := notReady
			condition.Message = message
			f := start(t, setup{cached: []any{webApp("web", condition, isTrue("Progressing"))}})

			if got := getJSON[pageData](t, f.handler, "/debug/pipeline").Objects[0].Verdict; got != want {
				t.Errorf("%s: got the verdict %s, want %s", message, got, want)
			}
		})
	}
}
