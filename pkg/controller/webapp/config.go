package webapp

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// byConfigMap indexes WebApps by the keys of the ConfigMaps that they refer to.
const byConfigMap = "configMap"

func configMapKeys(app *v1alpha1.WebApp) (keys []string, _ error) {
	for name := range configMapRefs(app) {
		keys = append(keys, cache.NewObjectName(app.Namespace, name).String())
	}
	return keys, nil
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

// resolveConfigMaps returns the value of configHashAnnotation, and a message for each required ConfigMap that is missing.
// It fails if the cache cannot tell whether one exists: a hash without it would restart the pods.
func (c *Controller) resolveConfigMaps(app *v1alpha1.WebApp) (configHash string, missing []string, _ error) {
	var hashes []string
	required := configMapRefs(app)
	for _, name := range slices.Sorted(maps.Keys(required)) {
		switch configMap, err := c.configMapLister.ConfigMaps(app.Namespace).Get(name); {
		case err == nil:
			hashes = append(hashes, name+"/"+configMap.Data[contentHashKey])
		case !apierrors.IsNotFound(err):
			return "", nil, fmt.Errorf("get ConfigMap %s: %w", name, err)
		case required[name]:
			missing = append(missing, fmt.Sprintf("ConfigMap %q does not exist", name))
		}
	}
	return strings.Join(hashes, ","), missing, nil
}
