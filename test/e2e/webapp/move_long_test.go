//go:build long

package webapp

import (
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// This test runs each recipe repeatedly. It makes the first kubectl call fail, then the second
// call, and so on, until every call has failed once.
func TestMovesSurviveTheFailureOfAnyCommand(t *testing.T) {
	control := clusterForMoves(t)
	for name, x := range map[string]struct {
		from, to recipe
		goesBack bool // after each failure
	}{
		"in, and again":  {from: moveOut, to: moveIn},
		"in, and back":   {from: moveOut, to: moveIn, goesBack: true},
		"out, and again": {from: moveIn, to: moveOut},
		"out, and back":  {from: moveIn, to: moveOut, goesBack: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMove(t, control)
			// The recipe for moving in has calls that run once for each other Deployment.
			other := moveOut.with("{name: web}", "{name: other}").with("app: web", "app: other")
			m.create(other.with("replicas: 2", "replicas: 0").manifest)
			pods := m.finish(x.from)
			for call := 1; ; call++ {
				m.failingCall = call
				output, succeeded := m.paste(x.to)
				m.failingCall = 0
				if !strings.Contains(output, "the test lets this fail") {
					if !succeeded || call == 1 {
						t.Fatalf("got this from a paste with %d calls, want some calls and success:\n%s",
							call-1, output)
					}
					break
				}
				if succeeded {
					t.Fatalf("got success although call %d has failed, want the recipe to stop:\n%s", call, output)
				}
				if x.goesBack {
					m.Check("the pods after going back", e2e.Equal(m.finish(x.from), pods))
				}
			}
			m.waitForPods(x.to.webApp)
		})
	}
}
