package adapter

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

var configMaps = corev1.SchemeGroupVersion.WithResource("configmaps")

func TestRegisterNeverCachesMoreThanTheFactoryWould(t *testing.T) {
	type scope struct{ Namespace, Labels, Fields string }
	tests := []struct {
		name          string
		factory, into scope
		example       informer.Object
		want          scope
		wantErr       string
	}{
		{name: "no restriction", example: &corev1.Pod{}},
		{name: "those of the factory", example: &corev1.Pod{}, factory: scope{"a", "b=c", "d=e"}, want: scope{"a", "b=c", "d=e"}},
		{name: "those of the options", example: &corev1.Pod{}, into: scope{"a", "b=c", "d=e"}, want: scope{"a", "b=c", "d=e"}},
		{
			name: "both", example: &corev1.Pod{},
			factory: scope{"a", "b in (c, d)", "e=f"}, into: scope{"a", "!g", "h=i"}, want: scope{"a", "b in (c, d),!g", "e=f,h=i"},
		},
		{name: "a cluster-scoped kind", example: &corev1.Node{}, factory: scope{"a", "b=c", ""}, want: scope{"", "b=c", ""}},
		{
			name: "the same with the namespace repeated", example: &corev1.Node{},
			factory: scope{Namespace: "a"}, into: scope{Namespace: "a"},
		},
		{name: "an escaped comma", example: &corev1.Pod{}, factory: scope{Fields: `a=b\,`}, want: scope{Fields: `a=b\,`}},
		{
			name: "two namespaces", example: &corev1.Pod{}, factory: scope{Namespace: "a"}, into: scope{Namespace: "b"},
			wantErr: `the factory watches namespace "a", but Options.Namespace is "b": leave Options.Namespace unset`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			factory := informers.NewSharedInformerFactoryWithOptions(nil, 0, informers.WithNamespace(test.factory.Namespace),
				informers.WithTweakListOptions(func(o *metav1.ListOptions) {
					o.LabelSelector, o.FieldSelector = test.factory.Labels, test.factory.Fields
				}))
			o := informer.Options{Namespace: test.into.Namespace, LabelSelector: test.into.Labels, FieldSelector: test.into.Fields}

			err := Register(factory, &rest.Config{}, test.example, configMaps, o) // which resource does not matter here

			if test.wantErr != "" || err != nil {
				if err == nil || test.wantErr == "" || !strings.Contains(err.Error(), test.wantErr) {
					t.Errorf("got the error %v, want %q", err, test.wantErr)
				}
				return
			}
			i := factory.InformerFor(test.example, nil).(*informer.Informer)
			if diff := cmp.Diff(test.want, scope{i.Namespace(), i.ListOptions().LabelSelector, i.ListOptions().FieldSelector}); diff != "" {
				t.Errorf("scope (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRegisterFailsIfItCannotTakeOverTheScope(t *testing.T) {
	type wrapper struct {
		informers.SharedInformerFactory
	}
	sharded := informers.WithTweakListOptions(func(o *metav1.ListOptions) {
		o.ShardSelector = "shardRange(object.metadata.uid, '0x0', '0x8')"
	})
	for want, factory := range map[string]informers.SharedInformerFactory{
		"selectors of a adapter.wrapper are unknown":     wrapper{informers.NewSharedInformerFactory(nil, 0)},
		"selectors of a *adapter.wrapper are unknown":    &wrapper{informers.NewSharedInformerFactory(nil, 0)},
		"set Options.ShardSelector to the same selector": informers.NewSharedInformerFactoryWithOptions(nil, 0, sharded),
	} {
		err := Register(factory, &rest.Config{}, &corev1.ConfigMap{}, configMaps, informer.Options{})

		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}

func TestRegisterKeepsTheResyncPeriodOfTheFactory(t *testing.T) {
	factory := informers.NewSharedInformerFactoryWithOptions(nil, time.Hour,
		informers.WithCustomResyncConfig(map[metav1.Object]time.Duration{&corev1.Pod{}: time.Minute, &corev1.Node{}: 0}))
	for _, test := range []struct {
		example   informer.Object
		own, want time.Duration
	}{
		{example: &corev1.Secret{}, want: time.Hour},
		{example: &corev1.Pod{}, want: time.Minute},
		{example: &corev1.Node{}, want: 0},
		{example: &corev1.Pod{}, own: time.Second, want: time.Second},
	} {
		got, err := restrictToFactory(informer.Options{ResyncPeriod: test.own}, factory, test.example, false)
		if err != nil || got.ResyncPeriod != test.want {
			t.Errorf("%T with %v in the options: got %v and the error %v, want %v",
				test.example, test.own, got.ResyncPeriod, err, test.want)
		}
	}
}
