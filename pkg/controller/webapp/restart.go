package webapp

import (
	"context"

	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// kubectl rollout restart sets kubectlRestartAnnotation on the pod template of a Deployment, so a
// copied template often has it too. If the controller applied that annotation, it would revert each
// later restart. It applies the value as restartAnnotation instead, so that a new value in the spec
// and a restart both replace the pods.
const (
	kubectlRestartAnnotation = "kubectl.kubernetes.io/restartedAt"
	restartAnnotation        = "platform.tejo.dev/restartedAt"
)

// renameRestartAnnotation renames kubectlRestartAnnotation in the desired template of app. It does
// not if the Deployment already holds this restart time under kubectl's name alone, because the new
// name would replace the pods. The annotation is then renamed at the next restart.
func (c *Controller) renameRestartAnnotation(ctx context.Context, app *v1alpha1.WebApp,
	template *corev1ac.PodTemplateSpecApplyConfiguration) error {
	value, found := template.Annotations[kubectlRestartAnnotation]
	if !found {
		return nil
	}
	d, err := c.existingDeployment(ctx, app)
	if err != nil {
		return err
	}
	if d != nil {
		current, hasKubectlName := d.Spec.Template.Annotations[kubectlRestartAnnotation]
		_, isRenamed := d.Spec.Template.Annotations[restartAnnotation]
		if hasKubectlName && current == value && !isRenamed {
			return nil
		}
	}
	delete(template.Annotations, kubectlRestartAnnotation)
	template.Annotations[restartAnnotation] = value
	return nil
}

// restartAnnotations returns the entries in the annotations of a pod template that
// renameRestartAnnotation reads, or nil. It omits a value that is too long for a timestamp.
func restartAnnotations(annotations map[string]string) map[string]string {
	const maxBytes = 64
	if _, isRenamed := annotations[restartAnnotation]; isRenamed {
		return nil
	}
	if value, found := annotations[kubectlRestartAnnotation]; found && len(value) <= maxBytes {
		return map[string]string{kubectlRestartAnnotation: value}
	}
	return nil
}
