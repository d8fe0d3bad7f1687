package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/hack/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	platform "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/platform/v1alpha1"
)

// idleTimeout is the default of informer.Options.IdleTimeout, which the controller uses.
const idleTimeout = 30 * time.Second

// legacyWebApp has a duration without a unit, which today's CRD would reject.
const legacyWebApp = `{"apiVersion": "platform.tejo.dev/v1alpha1", "kind": "WebApp",
	"metadata": {"namespace": "prod", "name": "legacy", "uid": "legacy", "generation": 1,
		"creationTimestamp": "2024-01-01T00:00:00Z"},
	"spec": {"image": "nginx", "replicas": 1, "drainTimeout": "30"}}`

// demo acts as a user. Its own clients bypass the proxy.
type demo struct {
	*narrator
	control *controlplane.ControlPlane
	proxy   *faultproxy.Proxy
	kube    kubernetes.Interface
	client  platform.PlatformV1alpha1Interface

	stock    cache.SharedInformer // client-go's, behind the same proxy as the controller
	stockErr atomic.Value         // its latest error, as a string
}

func newDemo(control *controlplane.ControlPlane, proxy *faultproxy.Proxy, out *narrator) *demo {
	proxied := platform.NewForConfigOrDie(proxy.Config()).RESTClient()
	listWatch := cache.NewListWatchFromClient(proxied, "webapps", metav1.NamespaceAll, fields.Everything())
	return &demo{
		narrator: out,
		control:  control,
		proxy:    proxy,
		kube:     kubernetes.NewForConfigOrDie(control.Config()),
		client:   platform.NewForConfigOrDie(control.Config()),
		stock:    cache.NewSharedInformer(listWatch, &v1alpha1.WebApp{}, 0),
	}
}

func (d *demo) rollOut(ctx context.Context) error {
	d.step("Applying the WebApp payments before the ConfigMap that it refers to.")
	if err := d.control.Apply(ctx, []byte("apiVersion: v1\nkind: Namespace\nmetadata: {name: prod}")); err != nil {
		return err
	}
	if err := d.control.ApplyFile(ctx, "manifests/samples/webapp.yaml"); err != nil {
		return err
	}
	if err := d.waitForReason(ctx, "payments", "ConfigMapMissing"); err != nil {
		return err
	}

	d.step("Creating the ConfigMap. An index maps it to the WebApp, which is enqueued.")
	if err := d.control.ApplyFile(ctx, "manifests/samples/configmap.yaml"); err != nil {
		return err
	}
	if err := d.waitForReason(ctx, "payments", "Available"); err != nil {
		return err
	}

	d.step("Changing the ConfigMap. Its hash is in the pod template, so the pods are replaced.")
	_, err := d.kube.CoreV1().ConfigMaps("prod").Patch(ctx, "payments-config", types.MergePatchType,
		[]byte(`{"data": {"LOG_LEVEL": "debug"}}`), metav1.PatchOptions{})
	if err != nil {
		return err
	}
	if err := d.waitForReason(ctx, "payments", "RollingOut"); err != nil {
		return err
	}
	return d.waitForReason(ctx, "payments", "Available")
}

func (d *demo) storeUndecodable(ctx context.Context) error {
	d.step("Any controller can do that. Starting a stock client-go informer beside it, to compare them under faults.")
	// This fails only if the informer has started.
	_ = d.stock.SetWatchErrorHandler(func(_ *cache.Reflector, err error) { d.stockErr.Store(err.Error()) })
	go d.stock.RunWithContext(ctx)
	if err := d.until(ctx, func() (string, bool) { return d.compare(ctx, 3, 3) }); err != nil {
		return err
	}

	d.step(`Fault 1: storing a WebApp with drainTimeout: "30" in etcd, as if from before the schema required a unit.`)
	if _, err := d.control.EtcdPut(ctx, "/registry/platform.tejo.dev/webapps/prod/legacy", []byte(legacyWebApp)); err != nil {
		return err
	}
	if err := d.until(ctx, func() (string, bool) { return "", d.stockErr.Load() != nil }); err != nil {
		return err
	}
	fmt.Fprintln(d, "client-go:", d.stockErr.Load())
	if err := d.scale(ctx, 4); err != nil {
		return err
	}
	return d.until(ctx, func() (string, bool) { return d.compare(ctx, 4, 3) })
}

func (d *demo) applyFix(ctx context.Context) error {
	d.step("client-go has stopped for all WebApps, and does not say which one is at fault. Steadwatch does:")
	if err := d.waitForReason(ctx, "legacy", "Undecodable"); err != nil {
		return err
	}

	d.step(`Applying that patch with the value "30s". client-go catches up after its backoff.`)
	patch := strings.Replace(regexp.MustCompile(`\[{.*}]`).FindString(d.last), "<value>", "30s", 1)
	_, err := d.client.WebApps("prod").Patch(ctx, "legacy", types.JSONPatchType, []byte(patch), metav1.PatchOptions{})
	if err != nil {
		return err
	}
	if err := d.until(ctx, func() (string, bool) { return d.compare(ctx, 4, 4) }); err != nil {
		return err
	}
	return d.waitForReason(ctx, "legacy", "Available")
}

func (d *demo) freezeWatches(ctx context.Context) error {
	d.step("Fault 2: a proxy freezes the WebApp watches of both. The connections stay open, and there is no error.")
	d.proxy.Add(faultproxy.Rule{URL: "/webapps", Open: true, Freeze: true})
	frozen := time.Now()
	if err := d.scale(ctx, 5); err != nil {
		return err
	}
	return d.until(ctx, func() (string, bool) {
		state, done := d.compare(ctx, 5, 4)
		if done {
			return fmt.Sprintf("%s   Steadwatch has recovered after %.0f s", state, time.Since(frozen).Seconds()), true
		}
		left := max(idleTimeout-time.Since(frozen).Truncate(10*time.Second), 0)
		return fmt.Sprintf("%s   idle timeout in %.0f s", state, left.Seconds()), false
	})
}

func (d *demo) scale(ctx context.Context, replicas int) error {
	fmt.Fprintf(d, "Scaling payments to %d replicas.\n", replicas)
	patch := fmt.Appendf(nil, `{"spec": {"replicas": %d}}`, replicas)
	_, err := d.client.WebApps("prod").Patch(ctx, "payments", types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// compare reports the replicas of payments that the controller has applied, and those in the stock informer's cache.
func (d *demo) compare(ctx context.Context, wantOurs, wantStock int32) (state string, done bool) {
	deployment, err := d.kube.AppsV1().Deployments("prod").Get(ctx, "payments", metav1.GetOptions{})
	if err != nil {
		return err.Error(), false
	}
	cached, found, _ := d.stock.GetStore().GetByKey("prod/payments")
	if !found {
		return "", false
	}
	ours, stock := *deployment.Spec.Replicas, *cached.(*v1alpha1.WebApp).Spec.Replicas
	state = fmt.Sprintf("Steadwatch: %d replicas   client-go: %d replicas", ours, stock)
	return state, ours == wantOurs && stock == wantStock
}

// waitForReason prints the Ready condition of a WebApp until it has the reason.
func (d *demo) waitForReason(ctx context.Context, name, reason string) error {
	return d.until(ctx, func() (string, bool) {
		var app struct{ Status v1alpha1.WebAppStatus } // the spec may be undecodable
		body, err := d.client.RESTClient().Get().Namespace("prod").Resource("webapps").Name(name).DoRaw(ctx)
		if err := cmp.Or(err, json.Unmarshal(body, &app)); err != nil {
			return err.Error(), false
		}
		ready := meta.FindStatusCondition(app.Status.Conditions, "Ready")
		if ready == nil {
			return "", false
		}
		return fmt.Sprintf("%s: Ready=%s %s: %s", name, ready.Status, ready.Reason, ready.Message), ready.Reason == reason
	})
}
