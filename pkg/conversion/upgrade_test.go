package conversion

import (
	"errors"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestCheckUpgradeRefusesOnlyARenamedFieldOfAStoredVersion(t *testing.T) {
	type release struct{ moves, v1, v2 string }
	var (
		equal    = release{"", "a: {}, c: {}", "a: {}, c: {}"}
		renamed  = release{"spec.a:spec.b", "a: {}, c: {}", "b: {}, c: {}"}
		twoMoves = release{"spec.a:spec.b,spec.c:spec.d", "a: {}, c: {}", "b: {}, d: {}"}
		x, w     = "x: " + object("p: {}"), "w: " + object("p: {}")
		la, lb   = "l: {items: " + object("a: {}") + "}", "l: {items: " + object("b: {}") + "}"
	)
	for name, test := range map[string]struct {
		a, b        release
		losesAField bool
	}{
		"the same moves":    {renamed, renamed, false},
		"a new field":       {renamed, release{"spec.a:spec.b,spec.e:spec.f", "a: {}, c: {}, e: {}", "b: {}, c: {}, f: {}"}, false},
		"an unmoved field":  {renamed, release{"spec.a:spec.b", "a: {}", "b: {}"}, false},
		"another order":     {twoMoves, release{"spec.c:spec.d, spec.a:spec.b", twoMoves.v1, twoMoves.v2}, false},
		"a parent's move":   {release{"spec.x.p:spec.w.p", x, w}, release{"spec.x:spec.w", x, w}, false},
		"the first move":    {equal, renamed, true},
		"a further move":    {renamed, twoMoves, true},
		"another target":    {renamed, release{"spec.a:spec.z", "a: {}, c: {}", "z: {}, c: {}"}, true},
		"a chain of moves":  {renamed, release{"spec.a:spec.b,spec.b:spec.z", "a: {}, c: {}", "z: {}, c: {}"}, true},
		"a field in a list": {release{"", la, la}, release{"spec.l.*.a:spec.l.*.b", la, lb}, true},
	} {
		t.Run(name, func(t *testing.T) {
			for _, pair := range [][2]release{{test.a, test.b}, {test.b, test.a}} { // an upgrade, and its rollback
				installed, installedErr := configure(t, pair[0].moves, object(pair[0].v1), object(pair[0].v2))
				next, nextErr := configure(t, pair[1].moves, object(pair[1].v1), object(pair[1].v2))
				for _, stored := range [][]string{{"v1"}, {"v1", "v2"}} {
					setErr := unstructured.SetNestedStringSlice(installed.Object, stored, "status", "storedVersions")
					if err := errors.Join(installedErr, nextErr, setErr); err != nil {
						t.Fatal(err)
					}

					err := CheckUpgrade(installed, next)

					want := test.losesAField && len(stored) == 2
					if (err != nil) != want || (want && !strings.Contains(err.Error(), "are stored in v2")) {
						t.Errorf("from %q to %q, stored in %v: got the error %v, want a refusal: %t",
							pair[0].moves, pair[1].moves, stored, err, want)
					}
				}
			}
		})
	}
}
