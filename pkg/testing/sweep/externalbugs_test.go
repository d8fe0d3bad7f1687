package sweep_test

// These tests sweep small operators of external systems. Each is correct, or has one bug.

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

const (
	shopIsLeft    = "external.databases/shop (leftover)"
	networkIsLeft = "external.databases/* (leftover)"
	secretShop    = "{apiVersion: v1, kind: Secret, metadata: {name: shop}}"
)

type newScenario func(*testing.T) sweep.Scenario

// of returns the scenario of an operator for the object "shop", after the given edits.
func of(o operator, edits ...func(*sweep.Scenario)) newScenario {
	return func(*testing.T) sweep.Scenario {
		s := o.scenario("shop")
		for _, edit := range edits {
			edit(&s)
		}
		return s
	}
}

func ignoring(entry string) func(*sweep.Scenario) {
	return func(s *sweep.Scenario) { s.Ignore = []string{entry} }
}

// withSetup moves the objects that are never deleted into a step of their own.
func withSetup(s *sweep.Scenario) {
	s.Steps[0].Apply = s.Steps[0].Want
	s.Steps = slices.Insert(s.Steps, 0, sweep.Step{Apply: spec("") + "\n---\n" + secretShop, NoFaults: true})
}

func orphaning(s *sweep.Scenario) { s.Steps[1].Propagation = metav1.DeletePropagationOrphan }

var tombstoneAPI = api{newID: restAPI.newID, keepsTombstones: true}

var correctOperators = map[string]newScenario{
	"synchronous":     of(operator{api: restAPI, key: "name"}),
	"asynchronous":    of(operator{api: asyncAPI, key: "token"}),
	"redirecting":     of(operator{api: redirectingAPI, key: "token"}),
	"final snapshot":  of(operator{api: restAPI, key: "name", habit: "final snapshot"}),
	"orphaning":       of(operator{api: restAPI, key: "name"}, orphaning, ignoring(shopIsLeft)),
	"tombstone":       of(operator{api: tombstoneAPI, key: "name"}, ignoring(shopIsLeft)),
	"retention":       of(operator{api: restAPI, key: "name", habit: "retention"}, ignoring("external.*/* (leftover)")),
	"lasting network": of(operator{api: restAPI, key: "name", habit: "lasting network"}, withSetup, ignoring(networkIsLeft)),
	"shared network": func(*testing.T) sweep.Scenario {
		s := operator{api: restAPI, key: "name", habit: "shared network"}.scenario("shop", "blog")
		withSetup(&s)
		return s
	},
	"rotation": rotation(false),
	"valkey":   onValkey(""),
}

// The long tests sweep these operators with all faults.
func TestCorrectOperators(t *testing.T) {
	t.Parallel()
	for name, newScenario := range correctOperators {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScenario(t)
			s.ControlPlane, s.Baselines = plane.ForTest(t), 2
			calls := "create-external-[a-z]+-shop|external-POST-databases"
			if name == "asynchronous" || name == "redirecting" {
				// Chance decides whether the database appears during a later call, so a fault there may never be injected.
				calls = "external-POST-databases"
			}
			only := regexp.MustCompile("^step[12]-lost-after-(" + calls + ")$")
			report, err := sweep.Run(t.Context(), s, sweep.Options{Only: only})
			expect(t, report, err, "0 of ", "known failures: 0, not tested: 0.")
		})
	}
}

func TestOperatorsWithOneBug(t *testing.T) {
	t.Parallel()
	leak := func(entry string) []string {
		return []string{entry + ": has leaked, because it outlives ConfigMap/shop", fmt.Sprintf("add %q to ignore", entry)}
	}
	duplicate := []string{"external.databases/*: has leaked or is duplicated: 2 exist", "create external.databases/*, outside a call"}
	for name, test := range map[string]struct {
		scenario newScenario
		run      string
		want     []string
	}{
		"wrong key, and a Secret of the same name": {
			of(operator{api: restAPI, key: "name", bug: "deletion by the wrong key"}, withSetup), "",
			append(leak(shopIsLeft), "rejected external DELETE: 404 /databases/shop"),
		},
		"no finalizer, and no name":  {of(operator{api: restAPI, bug: "no finalizer"}, withSetup), "", leak(networkIsLeft)},
		"cleanup only after a crash": {of(operator{api: restAPI, key: "name", bug: "cleanup only after a crash"}), "", leak(shopIsLeft)},
		"tombstone without ignore":   {of(operator{api: tombstoneAPI, key: "name"}), "", leak(shopIsLeft)},
		"leak beside an accepted item without a name": {
			of(operator{api: restAPI, key: "name", habit: "lasting network", bug: "no finalizer"}, withSetup, ignoring(networkIsLeft)),
			"step2-restart", append(leak(shopIsLeft), `"`+networkIsLeft+`" (1)`),
		},
		"duplicate of a retained item": {
			of(operator{api: restAPI, habit: "retention"}, withSetup, ignoring(networkIsLeft)), "step2-lost-after-create-external",
			[]string{"is duplicated: 2 exist", `"` + networkIsLeft + `" (1)`},
		},
		"asynchronous duplicate": {of(operator{api: asyncAPI}), "step1-crash-after-external-POST", duplicate},
		"asynchronous duplicate, with the guide's first selection": {
			of(operator{api: asyncAPI}), "lost-after-.*external|failed-(create|delete)-external", duplicate,
		},
		"redirected duplicate": {of(operator{api: redirectingAPI}), "step1-crash-after-external-POST", duplicate},
		"finalizer stays after a 404": {
			of(operator{api: restAPI, key: "name", bug: "404 of a deletion is an error"}), "step2-lost-after-delete-external",
			[]string{"ConfigMap/shop: exists", "rejected external DELETE (", "404 /databases/<ID of deleted external.databases/shop>"},
		},
		"rotation is lost": {
			rotation(true), "step2-crash-after-update-Secret",
			[]string{".tag: got <former value of Secret/shop key>, expected <value of Secret/shop key>", "leaks were not tested"},
		},
		"role with a random name": {
			leaksRole, "step1-lost-after-create-Secret",
			[]string{"is duplicated: 4 exist, expected 3 (db-4)", "database shop at 127.0.0.1:", "with <hidden>"},
		},
		"valkey, error of a deletion": {
			onValkey("DEL"), "step2-failed-delete-external",
			[]string{"external.keys/shop: has leaked", "FAULT: TCP DEL fails for a second", "TCP DEL is repeated, and fails again"},
		},
		"valkey, error of a transaction": {
			onValkey("EXEC"), "step1-failed-create-external", []string{"external.keys/shop: is missing", "FAULT: TCP EXEC fails"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			report, err := sweepQuickly(t, test.scenario(t), test.run)
			got := expect(t, report, err, append(test.want, "Cause 1 of")...)
			if err != nil || strings.Contains(got, apiToken) {
				t.Error("got an error or a credential")
			}
		})
	}
}

// rotation returns a scenario whose operator makes a new password for each version of its owner.
// With the bug, it tells the system only in the reconcile that has changed the Secret.
func rotation(isBuggy bool) newScenario {
	controller := toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		secret, err := c.secrets.Get(c.ctx, "shop", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if secret.Annotations["v"] != spec.Data["v"] {
			secret.Annotations, secret.Data = map[string]string{"v": spec.Data["v"]}, map[string][]byte{"key": []byte(rand.Text())}
			if secret, err = c.secrets.Update(c.ctx, secret, metav1.UpdateOptions{}); err != nil {
				return err
			}
		} else if isBuggy {
			return nil
		}
		user, err := restAPI.call(c.ctx, proxyAddress, http.MethodPost, database{Name: "shop"})
		if err == nil {
			user.Tag = fmt.Sprintf("%x", sha256.Sum256(secret.Data["key"]))
			_, err = restAPI.call(c.ctx, proxyAddress, http.MethodPut, user)
		}
		return err
	})
	return of(operator{api: restAPI}, func(s *sweep.Scenario) {
		s.Controller = controller
		s.Steps = []sweep.Step{{Apply: secretShop + "\n---\n" + spec("v: '1'")}, {Patch: spec("v: '2'")}}
	})
}

// leaksRole creates three roles and a Secret. After an error, it creates one more role.
var leaksRole = of(operator{api: restAPI}, func(s *sweep.Scenario) {
	s.Steps = s.Steps[:1]
	s.Controller = toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		create := func(role string) error {
			_, err := restAPI.call(c.ctx, proxyAddress, http.MethodPost, database{Name: "shop-" + role})
			return err
		}
		if err := errors.Join(create("owner"), create("reader"), create("writer")); err != nil {
			return err
		}
		data := map[string]string{"database": "shop", "host": "127.0.0.1", "password": secretData}
		_, err := c.secrets.Create(c.ctx, &corev1.Secret{ObjectMeta: named("login"), StringData: data}, metav1.CreateOptions{})
		if unless(apierrors.IsAlreadyExists, err) == nil {
			return nil
		}
		message := "database shop at " + sweep.Expand(c.ctx, proxyAddress) + " with " + secretData
		if err := create("tmp-" + rand.Text()); err != nil {
			return err
		}
		return c.annotate(spec, "error", message)
	})
})
