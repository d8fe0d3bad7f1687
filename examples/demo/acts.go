package main

import (
	"context"
	"encoding/json"
	"errors"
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

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	platform "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// idleTimeout is the controller's --watch-idle-timeout. It is shorter than the default of 65
// seconds, so that the demo does not have to wait as long.
const idleTimeout = 10 * time.Second

// legacyWebApp is a WebApp whose drainTimeout has no unit. The current CRD would reject it.
const legacyWebApp = `{"apiVersion": "platform.tejo.dev/v1alpha1", "kind": "WebApp",
	"metadata": {"namespace": "prod", "name": "legacy", "uid": "legacy", "generation": 1,
		"creationTimestamp": "2024-01-01T00:00:00Z"},
	"spec": {"image": "nginx", "replicas": 1, "drainTimeout": "30"}}`

// demo runs the steps of the demo as a user of the cluster. Its clients kube and client bypass the
// fault proxy.
type demo struct {
	*narrator
	control *controlplane.ControlPlane
	proxy   *faultproxy.Proxy
	kube    kubernetes.Interface
	client  platform.PlatformV1alpha1Interface

	healthzURL string // the controller's liveness probe

	stock    cache.SharedInformer // client-go's, behind the same proxy as the controller
	stockErr atomic.Value         // the latest error of stock, as a string
}

func newDemo(control *controlplane.ControlPlane, proxy *faultproxy.Proxy, healthzURL string, out *narrator) *demo {
	proxied := platform.NewForConfigOrDie(proxy.Config()).RESTClient()
	listWatch := cache.NewListWatchFromClient(proxied, "webapps", metav1.NamespaceAll, fields.Everything())
	return &demo{
		narrator:   out,
		control:    control,
		proxy:      proxy,
		kube:       kubernetes.NewForConfigOrDie(control.Config()),
		client:     platform.NewForConfigOrDie(control.Config()),
		healthzURL: healthzURL,
		stock:      cache.NewSharedInformer(listWatch, &v1alpha1.WebApp{}, 0),
	}
}

func (d *demo) play(ctx context.Context) error {
	acts := []func(context.Context) error{
		d.rollOut, d.startStockInformer, d.storeUndecodable, d.applyFix, d.freezeWatches, d.freezeAllWatches,
	}
	for _, act := range acts {
		if err := act(ctx); err != nil {
			return err
		}
	}
	d.step("Fault 3: an outage fails every reconcile of one object. Time is simulated: the demo adds up each rate limiter's delays.")
	compareOutages(d.narrator)
	return d.loop(ctx)
}

func (d *demo) rollOut(ctx context.Context) error {
	d.step(`Creating the WebApp "payments". The ConfigMap that it refers to does not exist yet.`)
	if err := d.control.Apply(ctx, []byte("apiVersion: v1\nkind: Namespace\nmetadata: {name: prod}")); err != nil {
		return err
	}
	if err := d.control.ApplyFile(ctx, "examples/samples/webapp.yaml"); err != nil {
		return err
	}
	if err := d.waitForReason(ctx, "payments", "ConfigMapMissing"); err != nil {
		return err
	}

	d.step("Creating the ConfigMap. The controller finds the WebApp that refers to it in an index, and enqueues that WebApp.")
	if err := d.control.ApplyFile(ctx, "examples/samples/configmap.yaml"); err != nil {
		return err
	}
	if err := d.waitForReason(ctx, "payments", "Available"); err != nil {
		return err
	}

	d.step("Changing the ConfigMap. The controller waits 5 s in case the WebApp changes too, and then replaces the pods.")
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

func (d *demo) startStockInformer(ctx context.Context) error {
	d.step("So far, any controller would do the same. Starting a plain client-go informer, to compare it with Steadwatch under faults.")
	if err := d.stock.SetWatchErrorHandler(func(_ *cache.Reflector, err error) { d.stockErr.Store(err.Error()) }); err != nil {
		return err
	}
	go d.stock.RunWithContext(ctx)
	if err := d.until(ctx, func() (string, bool) { return "", d.stock.HasSynced() }); err != nil {
		return err
	}
	return d.waitForReplicas(ctx, replicas{steadwatch: 3, stock: 3})
}

func (d *demo) storeUndecodable(ctx context.Context) error {
	d.step(`Fault 1: storing a WebApp with drainTimeout: "30" in etcd, as if it was created before the schema required a unit.`)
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
	return d.waitForReplicas(ctx, replicas{steadwatch: 4, stock: 3})
}

func (d *demo) applyFix(ctx context.Context) error {
	d.step("client-go no longer sees changes to any WebApp, and its error does not name the broken object. Steadwatch reports it:")
	if err := d.waitForReason(ctx, "legacy", "Undecodable"); err != nil {
		return err
	}

	d.step(`Applying the suggested patch with the value "30s". client-go catches up after its backoff.`)
	ready, err := d.readyCondition(ctx, "legacy")
	if err != nil {
		return err
	}
	// This is the JSON patch in the kubectl command.
	suggested := regexp.MustCompile(`\[{.*}]`).FindString(ready.Message)
	patch := strings.Replace(suggested, "<value>", "30s", 1)
	_, err = d.client.WebApps("prod").Patch(ctx, "legacy", types.JSONPatchType, []byte(patch), metav1.PatchOptions{})
	if err != nil {
		return err
	}
	if err := d.waitForReplicas(ctx, replicas{steadwatch: 4, stock: 4}); err != nil {
		return err
	}
	return d.waitForReason(ctx, "legacy", "Available")
}

func (d *demo) freezeWatches(ctx context.Context) error {
	d.step("Fault 2: a proxy freezes the WebApp watches of Steadwatch and client-go. The connections stay open, and there is no error.")
	fmt.Fprintf(d, "The demo has shortened Steadwatch's idle timeout from 65 s to %.0f s.\n", idleTimeout.Seconds())
	d.proxy.Add(faultproxy.Rule{URL: "/webapps", OpenWatchesOnly: true, Freeze: true})
	frozen := time.Now()
	if err := d.scale(ctx, 5); err != nil {
		return err
	}
	return d.until(ctx, func() (string, bool) {
		got, err := d.readReplicas(ctx)
		if err != nil {
			return err.Error(), false
		}
		if got.steadwatch == 5 {
			return fmt.Sprintf("%s   Steadwatch has recovered after %.0f s", got, time.Since(frozen).Seconds()), true
		}
		left := max(idleTimeout-time.Since(frozen).Truncate(5*time.Second), 0)
		return fmt.Sprintf("%s   Steadwatch reopens its watch in %.0f s", got, left.Seconds()), false
	})
}

func (d *demo) scale(ctx context.Context, count int) error {
	fmt.Fprintf(d, "Scaling payments to %d replicas.\n", count)
	patch := fmt.Appendf(nil, `{"spec": {"replicas": %d}}`, count)
	_, err := d.client.WebApps("prod").Patch(ctx, "payments", types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

// replicas holds the number of replicas of the WebApp payments, as seen by Steadwatch and by
// client-go.
type replicas struct {
	steadwatch int32 // in the Deployment that the controller has applied
	stock      int32 // in the cache of client-go's informer
}

func (r replicas) String() string {
	return fmt.Sprintf("Steadwatch: %d replicas   client-go: %d replicas", r.steadwatch, r.stock)
}

func (d *demo) readReplicas(ctx context.Context) (replicas, error) {
	deployment, err := d.kube.AppsV1().Deployments("prod").Get(ctx, "payments", metav1.GetOptions{})
	if err != nil {
		return replicas{}, err
	}
	cached, found, err := d.stock.GetStore().GetByKey("prod/payments")
	if err != nil {
		return replicas{}, err
	}
	if !found {
		return replicas{}, errors.New("client-go's cache does not have payments")
	}
	return replicas{steadwatch: *deployment.Spec.Replicas, stock: *cached.(*v1alpha1.WebApp).Spec.Replicas}, nil
}

// waitForReplicas prints the replica counts until they equal want.
func (d *demo) waitForReplicas(ctx context.Context, want replicas) error {
	return d.until(ctx, func() (string, bool) {
		got, err := d.readReplicas(ctx)
		if err != nil {
			return err.Error(), false
		}
		return got.String(), got == want
	})
}

// readyCondition returns the Ready condition of a WebApp, or the zero value if it has none yet.
func (d *demo) readyCondition(ctx context.Context, name string) (metav1.Condition, error) {
	body, err := d.client.RESTClient().Get().Namespace("prod").Resource("webapps").Name(name).DoRaw(ctx)
	if err != nil {
		return metav1.Condition{}, err
	}
	var app struct{ Status v1alpha1.WebAppStatus } // the spec may be undecodable
	if err := json.Unmarshal(body, &app); err != nil {
		return metav1.Condition{}, err
	}
	if ready := meta.FindStatusCondition(app.Status.Conditions, "Ready"); ready != nil {
		return *ready, nil
	}
	return metav1.Condition{}, nil
}

// waitForReason prints the Ready condition of a WebApp until the condition has the given reason.
func (d *demo) waitForReason(ctx context.Context, name, reason string) error {
	return d.until(ctx, func() (string, bool) {
		ready, err := d.readyCondition(ctx, name)
		if err != nil {
			return err.Error(), false
		}
		if ready.Reason == "" {
			return "", false
		}
		return fmt.Sprintf("%s: Ready=%s %s: %s", name, ready.Status, ready.Reason, ready.Message), ready.Reason == reason
	})
}
