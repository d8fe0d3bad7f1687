//go:build long

package sweep_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

func TestAllExternalBugs(t *testing.T) {
	for name := range externalBugs {
		for variant, test := range map[string]struct {
			api     api
			objects []string
		}{
			"one object":        {restAPI, []string{"shop"}},
			"several objects":   {restAPI, []string{"blog", "shop", "shop-2"}},
			"several, one path": {rpcAPI, []string{"blog", "shop"}},
		} {
			t.Run(name+"/"+variant, func(t *testing.T) {
				t.Parallel()
				testExternalBug(t, name, test.api, test.objects...)
			})
		}
	}
}

// Each operator is swept ten times in a row, with each style of API in turn.
func TestCorrectExternalOperators(t *testing.T) {
	for k, key := range []string{"name", "token", "tag"} {
		for i := range 10 {
			t.Run(fmt.Sprint(key, "-", i+1), func(t *testing.T) {
				names := []string{"shop", "blog"}[:1+i%2]
				s := operator{api: []api{restAPI, rpcAPI, numericAPI}[(k+i)%3], key: key}.scenario(names...)
				if i == 9 {
					s.Steps = slices.Insert(s.Steps, 1, sweep.Step{Apply: databases("large", names)})
				}
				s.ControlPlane, s.External.Faults = plane.ForTest(t), allExternalFaults
				s.Settle, s.Parallel = time.Second, 16
				sweep.Test(t, s)
			})
		}
	}
}

func TestCorrectOperatorsPassFiveSweeps(t *testing.T) {
	for name, newScenario := range correctOperators {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for i := range 5 {
				t.Run(fmt.Sprint(i+1), func(t *testing.T) {
					s := newScenario(t)
					s.ControlPlane, s.Settle, s.Baselines, s.Parallel = plane.ForTest(t), time.Second, 2, 8
					sweep.Test(t, s)
				})
			}
		})
	}
}

// The new version creates a network for itself, which no step has asked for.
func TestUpgradePassesFiveSweeps(t *testing.T) {
	t.Parallel()
	for range 5 {
		s := operator{api: restAPI, key: "name"}.scenario("shop")
		s.Upgrade = &sweep.Upgrade{Previous: s.Controller, AfterStep: 1}
		s.Steps[0].Apply = databases("small", []string{"shop"})
		s.Steps = slices.Insert(s.Steps, 1, sweep.Step{Apply: spec("")})
		s.Steps = append(s.Steps, sweep.Step{Delete: spec("")})
		s.Controller = func(ctx context.Context, config *rest.Config) error {
			if _, err := restAPI.call(ctx, proxyAddress, "POST", database{Name: "network"}); err != nil {
				return err
			}
			return s.Upgrade.Previous(ctx, config)
		}
		s.Timeout = shortTimeout
		report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("^upgrade$")})
		expect(t, report, err, "0 of 1 runs have findings. Passed: 1", "do not test for leaks: external.databases/*")
	}
}

func TestExternalWithoutListen(t *testing.T) {
	const runs = "down-before"
	t.Run("bug", func(t *testing.T) {
		t.Parallel()
		s := operator{api: restAPI, key: "name", bug: "creation before the finalizer", isDirect: true}.scenario("shop")
		report, err := sweepQuickly(t, s, runs)
		expect(t, report, err, "external.databases/shop: has leaked (db-1)", "FAULT: the controller goes down before update ConfigMap/shop")
	})
	t.Run("twin", func(t *testing.T) {
		t.Parallel()
		report, err := sweepQuickly(t, operator{api: restAPI, key: "name", isDirect: true}.scenario("shop"), runs)
		expect(t, report, err, "0 of 3 runs have findings. Passed: 2,") // the first run leaves the controller no work
	})
}

func TestUpgradeThatDuplicatesAnExternalResource(t *testing.T) {
	s := operator{api: restAPI, key: "name"}.scenario("shop")
	s.Upgrade = &sweep.Upgrade{Previous: s.Controller, AfterStep: 1}
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		if _, err := restAPI.call(ctx, proxyAddress, "POST", database{Name: "new-shop"}); err != nil {
			return err
		}
		return s.Upgrade.Previous(ctx, config)
	}
	s.Timeout = shortTimeout
	report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("^upgrade$")})
	expect(t, report, err, "external.databases/shop: is duplicated: 2 exist, expected 1 (db-1, db-2)")
}

// BenchmarkExternalCost executes the same runs of the same controller with and without External.
func BenchmarkExternalCost(b *testing.B) {
	for _, name := range []string{"without", "with"} {
		b.Run(name, func(b *testing.B) {
			s := operator{api: restAPI, key: "tag", isDirect: name == "without"}.scenario("shop", "blog")
			if name == "without" {
				s.External = nil
			}
			s.ControlPlane, s.Parallel = plane.ForTest(b), 8
			runs := 0
			options := sweep.Options{Only: regexp.MustCompile("(crash-after|lost-after|failed)-update-ConfigMap")}
			for b.Loop() {
				report, err := sweep.Run(b.Context(), s, options)
				if err != nil || len(report.Causes) > 0 {
					b.Fatal(report, err)
				}
				runs += report.Runs
			}
			b.ReportMetric(b.Elapsed().Seconds()/float64(runs), "s/run")
			b.ReportMetric(float64(runs/b.N), "runs")
		})
	}
}

func TestFakeThatBreaksLater(t *testing.T) {
	var started atomic.Int32
	s := operator{api: restAPI, key: "name"}.scenario("shop")
	s.Parallel = 1
	s.Actor = serve(func() http.Handler {
		if started.Add(1) > 3 { // after two baseline runs and one run with a fault
			return http.NotFoundHandler()
		}
		return &cloud{api: restAPI}
	})
	report, err := sweepQuickly(t, s, "restart")
	if got := expect(t, report, err, "INCOMPLETE: 0 of 1 runs have findings.", "error: external: "); strings.Contains(got, "Passed") {
		t.Error("got a passed run")
	}
}

func TestExternalThatSeesNothing(t *testing.T) {
	t.Run("the controller calls the fake", func(t *testing.T) {
		t.Parallel()
		s := operator{api: restAPI, key: "name", isDirect: true}.scenario("shop")
		s.External.Listen = proxyAddress
		report, err := sweepQuickly(t, s, "")
		expect(t, report, err, "error: external: the controller never called "+proxyAddress)
	})
	t.Run("the state is always empty", func(t *testing.T) {
		t.Parallel()
		s := operator{api: restAPI, key: "name"}.scenario("shop")
		s.Actor = serve(func() http.Handler {
			mux := http.NewServeMux()
			mux.Handle("/", &cloud{api: restAPI})
			mux.Handle("/state", &cloud{})
			return mux
		})
		report, err := sweepQuickly(t, s, "")
		expect(t, report, err, "error: external: the state of the fake never had an item")
	})
}
