package webapp

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

const reasonConfigMapMissing = "ConfigMapMissing"

// dependencies is what the cache says about the ConfigMaps that a WebApp refers to.
type dependencies struct {
	configHash string   // the value of configHashAnnotation
	missing    []string // a message for each required ConfigMap that does not exist
	err        error    // set if the cache cannot tell whether one exists
}

// lookUpDependencies reads only the cache. It goes on after a ConfigMap that is missing, so that the status names all of them.
func (c *Controller) lookUpDependencies(app *v1alpha1.WebApp) dependencies {
	var hashes, missing []string
	isRequired := configMapRefs(app)
	for _, name := range slices.Sorted(maps.Keys(isRequired)) {
		configMap, err := c.configMapLister.ConfigMaps(app.Namespace).Get(name)
		switch {
		case err == nil:
			hashes = append(hashes, name+"/"+configMap.Data[contentHashKey])
		case !apierrors.IsNotFound(err):
			return dependencies{err: fmt.Errorf("get ConfigMap %s: %w", name, err)}
		case isRequired[name]:
			missing = append(missing, fmt.Sprintf("ConfigMap %q does not exist", name))
		}
	}
	return dependencies{configHash: strings.Join(hashes, ","), missing: missing}
}

// state returns the State for the condition DependenciesReady, which is zero if all required ConfigMaps exist.
func (d dependencies) state() status.State {
	if d.err != nil {
		return status.FromError(d.err)
	}
	return status.DependenciesNotFound(reasonConfigMapMissing, d.missing...)
}

// configMapRefs returns the names of all ConfigMaps that app refers to, and for each whether it is required.
func configMapRefs(app *v1alpha1.WebApp) map[string]bool {
	required := map[string]bool{}
	add := func(name string, optional *bool) {
		if name != "" {
			required[name] = required[name] || !ptr.Deref(optional, false)
		}
	}
	add(app.Spec.ConfigRef, nil)

	pod := ptr.Deref(app.Spec.Template, corev1.PodTemplateSpec{}).Spec
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, source := range container.EnvFrom {
			if ref := source.ConfigMapRef; ref != nil {
				add(ref.Name, ref.Optional)
			}
		}
		for _, variable := range container.Env {
			if from := variable.ValueFrom; from != nil && from.ConfigMapKeyRef != nil {
				add(from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Optional)
			}
		}
	}
	for _, volume := range pod.Volumes {
		if ref := volume.ConfigMap; ref != nil {
			add(ref.Name, ref.Optional)
		}
		for _, source := range ptr.Deref(volume.Projected, corev1.ProjectedVolumeSource{}).Sources {
			if ref := source.ConfigMap; ref != nil {
				add(ref.Name, ref.Optional)
			}
		}
	}
	return required
}
