package adapter

import (
	"context"
	"net"
	"path/filepath"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestInformerLikeAListerWatcherNeedsNoAPIServer(t *testing.T) {
	pods := corev1.SchemeGroupVersion.WithResource("pods")
	widgets := schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "widgets"}
	cases := map[string]struct {
		resource schema.GroupVersionResource
		options  informer.Options
	}{
		"namespaces":          {corev1.SchemeGroupVersion.WithResource("namespaces"), informer.Options{}},
		"core group":          {pods, informer.Options{}},
		"one namespace":       {pods, informer.Options{Namespace: "n"}},
		"named group":         {widgets, informer.Options{}},
		"label selector":      {widgets, informer.Options{Namespace: "n", LabelSelector: "a in (b, c)"}},
		"selectors to escape": {widgets, informer.Options{FieldSelector: "metadata.name=b/c?d&e#", LabelSelector: "a.b/c!=d"}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			for _, host := range []string{"https://example.invalid", "https://example.invalid/api/k8s/clusters/c-1"} {
				for _, protocol := range []string{"h2", "http/1.1"} {
					config := &rest.Config{Host: host, Dial: refuseConnection}
					config.NextProtos = []string{protocol}
					checkInformerLike(t, config, c.resource, c.options)
				}
			}
		})
	}
}

func refuseConnection(context.Context, string, string) (net.Conn, error) {
	return nil, syscall.ECONNREFUSED
}

func checkInformerLike(t *testing.T, config *rest.Config, resource schema.GroupVersionResource, o informer.Options) {
	t.Helper()
	want, err := newInformer(config, &testapi.Widget{}, resource, o)
	if err != nil {
		t.Fatal(err)
	}
	withVersion := rest.CopyConfig(config)
	withVersion.GroupVersion = new(resource.GroupVersion())
	withVersion.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	withVersion.APIPath = dynamic.LegacyAPIPathResolverFunc(resource.GroupVersion().WithKind(""))
	client, err := rest.RESTClientFor(withVersion)
	if err != nil {
		t.Fatal(err)
	}
	lw := cache.NewFilteredListWatchFromClient(client, resource.Resource, o.Namespace, func(list *metav1.ListOptions) {
		list.LabelSelector, list.FieldSelector = o.LabelSelector, o.FieldSelector
	})

	got, err := newInformerFor(lw, config, &testapi.Widget{}, informer.Options{})
	if err != nil {
		t.Fatalf("%s over %s: got the error %q, want an informer", config.Host, config.NextProtos, err)
	}
	if got.Resource() != resource || got.Namespace() != want.Namespace() || got.ListOptions() != want.ListOptions() {
		t.Errorf("%s over %s: got %v in %q with %+v, want %v in %q with %+v", config.Host, config.NextProtos,
			got.Resource(), got.Namespace(), got.ListOptions(), resource, want.Namespace(), want.ListOptions())
	}
	if _, err := newInformerFor(lw, &rest.Config{Host: "https://another.cluster"}, &testapi.Widget{}, informer.Options{}); err == nil {
		t.Errorf("%s over %s: got an informer for the config of another cluster, want an error",
			config.Host, config.NextProtos)
	}
}

func TestClusterBelowAPathIsAnotherCluster(t *testing.T) {
	const hub = "https://127.0.0.1:1"
	for _, c := range []struct{ configured, cached string }{
		{hub, hub + "/clusters/member"},
		{hub, hub + "/apis/example.com/v1/clusters/member/proxy"},
		{hub + "/clusters/member", hub + "/clusters/member2"},
		{hub + "/clusters/member", hub + "/clusters/member"},
	} {
		client := coreclient.NewForConfigOrDie(&rest.Config{Host: c.cached}).RESTClient()
		lw := cache.NewListWatchFromClient(client, "pods", "", fields.Everything())
		i := NewInformerFunc(&rest.Config{Host: c.configured}, CacheOptions{})(lw, &corev1.Pod{}, 0, nil)
		if _, isOurs := i.(*informer.Informer); isOurs != (c.configured == c.cached) {
			t.Errorf("%+v: got a %T, want our informer only for the same cluster", c, i)
		}
	}
}

func TestEveryAdapterRefusesAnInvalidSetup(t *testing.T) {
	badShard := sharding.NewSelector(sharding.ShardRangeRequirement{Key: "object.spec.typo", Start: "0x0", End: "0x8"})
	for want, c := range map[string]struct {
		caFile  string
		options CacheOptions
	}{
		"IdleTimeout":   {options: CacheOptions{IdleTimeout: -1}},
		"ShardSelector": {options: CacheOptions{ShardSelector: badShard}},
		"missing.crt":   {caFile: filepath.Join(t.TempDir(), "missing.crt")},
	} {
		config := &rest.Config{Host: "https://example.invalid", Dial: refuseConnection}
		config.CAFile = c.caFile
		o := informer.Options{IdleTimeout: c.options.IdleTimeout, ShardSelector: c.options.ShardSelector}

		func() {
			defer func() {
				err, _ := recover().(error)
				testapi.CheckError(t, "the panic of NewInformerFunc", err, want)
			}()
			NewInformerFunc(config, c.options)
		}()
		_, err := NewDynamicFactory(config, o)
		testapi.CheckError(t, "NewDynamicFactory", err, want)
		_, err = NewMetadataFactory(config, o)
		testapi.CheckError(t, "NewMetadataFactory", err, want)
		factory := informers.NewSharedInformerFactory(fake.NewSimpleClientset(), 0)
		testapi.CheckError(t, "Register", Register(factory, config, &corev1.Pod{}, corev1.SchemeGroupVersion.WithResource("pods"), o), want)
	}
}

func TestNewInformerFuncAcceptsTheEmptyConfigOfAUnitTest(t *testing.T) {
	if NewInformerFunc(&rest.Config{}, CacheOptions{}) == nil {
		t.Error("got no function, want one")
	}
}
