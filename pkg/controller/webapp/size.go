package webapp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	platformclient "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// These constants limit the size of a WebApp, measured as compact JSON. A decoded WebApp can need
// 20 times that size, and a CRD's schema cannot limit the size of an object.
const (
	maxTemplateBytes = 64 << 10
	// maxWebAppBytes applies to the spec and the metadata together, without the managedFields. It
	// leaves room for the copy of the spec that "kubectl apply" stores in an annotation.
	maxWebAppBytes = 256 << 10
	// maxMetadataEntries applies to the labels, annotations, finalizers and owner references
	// together. Many small entries need far more memory than a few large entries.
	maxMetadataEntries = 1000
)

// tooLargeKey is the annotation under which Trim caches the message for a WebApp that exceeds
// a limit. The API server rejects this key, so a stored WebApp never has the annotation.
const tooLargeKey = "too large"

// Trim is the informer transform for WebApps. It drops the managedFields. If a WebApp is too large,
// Trim also drops its spec, and all metadata that is not needed to report the problem.
func Trim(o informer.Object) {
	app := o.(*v1alpha1.WebApp)
	app.ManagedFields = nil
	err := checkSize(app)
	if err == nil {
		return
	}
	kept := informer.Identity(app)
	metav1.SetMetaDataAnnotation(&kept, tooLargeKey, err.Error())
	if reason, found := app.Annotations[apis.PausedAnnotation]; found {
		metav1.SetMetaDataAnnotation(&kept, apis.PausedAnnotation, reason)
	}
	if shard, found := app.Labels[apis.ShardLabel]; found {
		metav1.SetMetaDataLabel(&kept, apis.ShardLabel, shard)
	}
	*app = v1alpha1.WebApp{ObjectMeta: kept, Status: app.Status}
}

// checkSize returns an error if app exceeds one of the size limits.
func checkSize(app *v1alpha1.WebApp) error {
	if n := len(app.Labels) + len(app.Annotations) + len(app.Finalizers) + len(app.OwnerReferences); n > maxMetadataEntries {
		return fmt.Errorf("metadata has %d labels, annotations, finalizers and owner references, and the limit is %d: remove some",
			n, maxMetadataEntries)
	}
	total := jsonSize(&app.ObjectMeta, &app.Spec)
	if total <= maxTemplateBytes {
		return nil
	}
	if size := jsonSize(app.Spec.Template); size > maxTemplateBytes {
		return fmt.Errorf("spec.template has %d bytes, and the limit is %d: move large values to a ConfigMap", size, maxTemplateBytes)
	}
	if total > maxWebAppBytes {
		return fmt.Errorf("metadata and spec have %d bytes, and the limit is %d: remove large annotations",
			total, maxWebAppBytes)
	}
	return nil
}

// jsonSize returns the total size of the JSON of values.
func jsonSize(values ...any) int {
	var size byteCounter
	encoder := json.NewEncoder(&size)
	encoder.SetEscapeHTML(false)
	for _, value := range values {
		_ = encoder.Encode(value) // cannot fail: value was decoded from JSON
	}
	return int(size) - len(values)*len("\n")
}

// byteCounter is an io.Writer that only counts.
type byteCounter int

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

// reconcileTooLarge handles a WebApp whose spec is not cached. It leaves the children as they are,
// and reports problem in the status. A deleted WebApp is finalized as usual.
func (c *Controller) reconcileTooLarge(ctx context.Context, app *v1alpha1.WebApp, problem string) (controller.Result, error) {
	client := c.client.WebApps(app.Namespace)
	c.podChecks.forget(cache.MetaObjectToName(app))
	if app.DeletionTimestamp != nil {
		// The finalizers are not cached either, because their number is unlimited.
		live, err := client.Get(ctx, app.Name, metav1.GetOptions{})
		wasRecreated := err == nil && live.DeletionTimestamp == nil
		if apierrors.IsNotFound(err) || wasRecreated {
			return controller.Result{}, nil
		}
		if err != nil {
			return controller.Result{}, err
		}
		return c.finalize(ctx, live, drainTimeout(live))
	}

	counts := c.replicaCounts(ctx, app, observed{err: errors.New(problem)})
	return controller.Result{}, status.Update(ctx, statusPatcher{client}, c.events, app, func(app *v1alpha1.WebApp) {
		s := &app.Status
		s.Replicas = counts.Replicas
		s.ReadyReplicas = counts.ReadyReplicas
		s.UpdatedReplicas = counts.UpdatedReplicas
		state := status.Degraded("TooLarge", problem+". Until then, the spec has no effect.")
		// DependenciesReady is False too, because the dependencies cannot be read from the spec.
		status.SetWithDependencies(&s.Conditions, app.Generation, state, status.Waiting("TooLarge", ""))
	})
}

// statusPatcher writes the status of a trimmed WebApp with a patch. An update would lack the labels
// and annotations, and Kubernetes 1.34 would then forget which field managers own them.
type statusPatcher struct{ platformclient.WebAppInterface }

func (c statusPatcher) UpdateStatus(ctx context.Context, app *v1alpha1.WebApp, _ metav1.UpdateOptions) (*v1alpha1.WebApp, error) {
	patch, err := json.Marshal([]map[string]any{
		{"op": "add", "path": "/metadata/resourceVersion", "value": app.ResourceVersion},
		{"op": "add", "path": "/status", "value": app.Status},
	})
	if err != nil {
		return nil, err
	}
	return c.Patch(ctx, app.Name, types.JSONPatchType, patch, metav1.PatchOptions{}, "status")
}
