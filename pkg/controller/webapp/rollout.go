package webapp

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	appsv1ac "k8s.io/client-go/applyconfigurations/apps/v1"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/internal/writeerror"
)

// rollout holds what a reconcile knows about the Deployment after it has tried to apply it.
type rollout struct {
	deployment   *appsv1.Deployment // nil if there is none
	isApplied    bool
	dependencies dependencies
}

// canDelay reports whether a Service of the given type may have to wait. It saves the requests of
// holdBack in the common cases.
func (r rollout) canDelay(serviceType corev1.ServiceType) bool {
	return r.deployment != nil && (!r.isApplied || (serviceType != corev1.ServiceTypeClusterIP && canHaveOldPods(r.deployment)))
}

// templateState says how far the pod template of the spec has come.
type templateState int

const (
	templateBlocked    templateState = iota // it has changed, and cannot be applied
	templateRollingOut                      // it is applied, but there can be old pods
	templateRolledOut
)

// templateState returns the state of app's pod template. With an error, that is templateBlocked.
func (c *Controller) templateState(ctx context.Context, app *v1alpha1.WebApp, r rollout) (templateState, error) {
	d := r.deployment
	if !r.isApplied {
		// The cache has no template.
		live, err := c.kube.AppsV1().Deployments(app.Namespace).Get(ctx, app.Name, metav1.GetOptions{})
		if err != nil {
			return templateBlocked, fmt.Errorf("get Deployment %s: %w", app.Name, err)
		}
		if hasTemplate, err := c.hasTemplate(ctx, app, live, r.dependencies); !hasTemplate {
			return templateBlocked, err
		}
		d = live
	}
	if canHaveOldPods(d) {
		return templateRollingOut, nil
	}
	return templateRolledOut, nil
}

// canHaveOldPods reports whether pods of an older template can get requests. The status of d omits
// terminating pods, which get requests if no pod is ready. The strategy Recreate starts no new pod
// until they are gone, so the lack of a new pod counts too.
func canHaveOldPods(d *appsv1.Deployment) bool {
	s := d.Status
	lacksNewPod := s.UpdatedReplicas == 0 && ptr.Deref(d.Spec.Replicas, 1) > 0
	return s.ObservedGeneration < d.Generation || s.Replicas > s.UpdatedReplicas || lacksNewPod
}

// hasTemplate reports whether live is known to have the pod template of app. It assumes that a
// missing ConfigMap returns with the content that it had.
//
// It needs a dry run, because the API server adds defaults. The hash of the applied configuration
// cannot replace that: it also covers fields outside the template, and misses other writers' edits.
func (c *Controller) hasTemplate(ctx context.Context, app *v1alpha1.WebApp, live *appsv1.Deployment, deps dependencies) (bool, error) {
	if live.Spec.Template.Labels[webAppLabel] != app.Name {
		return false, nil
	}
	configHash := deps.configHash
	if len(deps.missing) > 0 {
		if configHash = live.Spec.Template.Annotations[configHashAnnotation]; !deps.agreesWith(configHash) {
			return false, nil
		}
	}
	desired, err := desiredDeployment(app, resolvePorts(app.Spec), configHash)
	if err != nil {
		return false, err
	}
	if err := c.renameRestartAnnotation(ctx, app, desired.Spec.Template); err != nil {
		return false, err
	}
	// Change only the template, because any other field can be the reason for a rejection.
	preview := &appsv1ac.DeploymentApplyConfiguration{}
	current := appsv1.Deployment{ObjectMeta: live.ObjectMeta, Spec: live.Spec}
	current.ResourceVersion, current.ManagedFields = "", nil
	if err := child.Convert(current, preview); err != nil {
		return false, err
	}
	preview.TypeMetaApplyConfiguration = desired.TypeMetaApplyConfiguration
	preview.Status, preview.Spec.Template = nil, desired.Spec.Template
	result, hasLeftovers, err := c.ownedDeployments.Preview(ctx, live, preview)
	if err == nil {
		if isSame := equality.Semantic.DeepEqual(result.Spec.Template, live.Spec.Template); !isSame || !hasLeftovers {
			return isSame, nil
		}
	}
	// The dry run is no proof if it keeps fields that Apply can remove, and a policy can refuse
	// every update. The hash then still shows that only the replicas differ.
	for _, desired.Spec.Replicas = range []*int32{live.Spec.Replicas, nil} {
		if c.ownedDeployments.HasApplied(app, desired) {
			return true, nil
		}
	}
	return false, unlessRefusal(err)
}

// unlessRefusal returns the error of a dry run, or nil if validation or admission has refused it.
// A refusal is an answer, whereas any other error needs a retry.
func unlessRefusal(err error) error {
	if writeerror.IsRefusal(err) {
		return nil
	}
	return err
}
