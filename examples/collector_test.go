package main

import (
	"net/http"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	api "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// docs/guides/deploy-an-operator.md quotes the collector, as the recipe for a metric of each object.

var deadlineDesc = prometheus.NewDesc("backup_deadline_seconds", "Deadline of a Backup.", []string{"object_namespace", "name"}, nil)

type backupCollector struct{ backups *shared.Informer[*api.Backup] }

func (backupCollector) Describe(descs chan<- *prometheus.Desc) { descs <- deadlineDesc }

func (c backupCollector) Collect(samples chan<- prometheus.Metric) {
	if !c.backups.Scope().Factory().IsLeader() { // a standby would repeat each series
		return
	}
	backups, _ := c.backups.List(metav1.NamespaceAll, nil) // one undecodable object must not hide the others
	for _, b := range backups {
		samples <- prometheus.MustNewConstMetric(deadlineDesc, prometheus.GaugeValue, float64(b.Spec.DeadlineSeconds), b.Namespace, b.Name)
	}
}

type fakeLeader struct{ leads bool }

func (*fakeLeader) RejectNonLeaderWrites(next http.RoundTripper) http.RoundTripper { return next }

func (l *fakeLeader) IsLeader() bool { return l.leads }

func TestSeriesEndWithTheirObjects(t *testing.T) {
	leader := &fakeLeader{leads: true}
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{Leader: leader}).NewScope(t.Context())
	backups := shared.Namespaced[*api.Backup](scope, backupResource, shared.Options{})
	registry := prometheus.NewPedanticRegistry()
	must(t, registry.Register(backupCollector{backups}))
	expect := func(want ...float64) {
		t.Helper()
		families, err := registry.Gather()
		must(t, err)
		var got []float64
		for _, family := range families {
			for _, series := range family.GetMetric() {
				got = append(got, series.GetGauge().GetValue())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got series with the values %v, want %v", got, want)
		}
	}
	first := &api.Backup{ObjectMeta: objectMeta("a"), Spec: api.BackupSpec{DeadlineSeconds: 1}}
	second := &api.Backup{ObjectMeta: objectMeta("b"), Spec: api.BackupSpec{DeadlineSeconds: 2}}
	undecodable := &informer.UndecodableError{}
	undecodable.ObjectMeta = objectMeta("c")
	for _, o := range []informer.Object{first, second, undecodable} {
		must(t, backups.GetIndexer().Add(o))
	}
	expect(1, 2)

	must(t, backups.GetIndexer().Delete(first))
	expect(2)

	leader.leads = false
	expect()
}
