package install

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

// The test takes the gauges from a real queue, and lets promtool hold them for an hour. testdata/alerts.yaml covers hot loops.
func TestEachFailingOutcomeFiresAnAlert(t *testing.T) {
	t.Parallel()
	returns := func(err error) func(context.Context) error { return func(context.Context) error { return err } }
	services := schema.GroupResource{Resource: "services"}
	errDown := errors.New("down")

	cases := "rule_files: [manager.yaml]\ntests:"
	for name, test := range map[string]struct {
		reconcile        func(context.Context) error
		reason           string // of the Ready condition, if the kind has one
		isTenantsMistake bool
	}{
		"an error":   {reconcile: returns(errDown), reason: "ReconcileError"},
		"a conflict": {reconcile: returns(apierrors.NewConflict(services, "web", errDown)), reason: "ReconcileError"},
		"a timeout": {
			reconcile: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
			reason:    "Timeout",
		},
		"a panic": {reconcile: func(context.Context) error { panic("on purpose") }, reason: "RollingOut"},
		"an invalid child": {
			reconcile: returns(apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "web", nil)),
			reason:    "Invalid", isTenantsMistake: true,
		},
		"a name that is taken": {
			reconcile: returns(apierrors.NewAlreadyExists(services, "web")),
			reason:    "AlreadyExists", isTenantsMistake: true,
		},
		"a quota": {
			reconcile: returns(apierrors.NewForbidden(services, "web", errors.New("exceeded quota"))),
			reason:    "Forbidden", isTenantsMistake: true,
		},
		"a terminal error with a reason of its own": {
			reconcile: returns(controller.TerminalError(errDown)),
			reason:    "UnknownPlan", isTenantsMistake: true,
		},
	} {
		series := queueSeriesAfter(t, test.reconcile)
		cases += alertCase(name+" without a Ready condition", series, "platform")

		series += constantSeries("steadwatch_objects_not_ready", fmt.Sprintf(`kind="WebApp", reason=%q`, test.reason), 1)
		if test.isTenantsMistake {
			cases += alertCase(name, series, "tenant")
		} else {
			cases += alertCase(name, series, "platform", "tenant")
		}
	}
	testRules(t, cases)
}

// queueSeriesAfter returns the gauges that count objects after one reconcile, as input for promtool.
func queueSeriesAfter(t *testing.T, reconcile func(context.Context) error) (series string) {
	synctest.Test(t, func(t *testing.T) {
		queue := controller.NewQueue("webapp", controller.Options{})
		defer queue.ShutDown()
		queue.Add(cache.NewObjectName("shop", "web"))
		silent := klog.NewContext(t.Context(), klog.Logger{})
		queue.ProcessNextItem(silent, func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, reconcile(ctx)
		})

		registry := prometheus.NewRegistry()
		registry.MustRegister(metrics.NewQueueRecorder("webapp").Collector(queue))
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, family := range families {
			if strings.HasSuffix(family.GetName(), "_objects") {
				series += constantSeries(family.GetName(), "", family.Metric[0].Gauge.GetValue())
			}
		}
	})
	return series
}

func constantSeries(name, labels string, value float64) string {
	return fmt.Sprintf(`{series: '%s{instance="a", controller="webapp", %s}', values: %vx60}, `, name, labels, value)
}

// alertCase returns a case for promtool, in which each of the audiences gets one alert within an hour.
func alertCase(name, series string, audiences ...string) string {
	var want string
	for _, audience := range audiences {
		want += fmt.Sprintf(`{labels: '{audience=%q}', value: 1}, `, audience)
	}
	return fmt.Sprintf(`
- name: %s
  interval: 1m
  input_series: [%s]
  promql_expr_test:
  - expr: count by (audience) (count_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 59m
    exp_samples: [%s]`, name, series+constantSeries("steadwatch_build_info", "", 1), want)
}
