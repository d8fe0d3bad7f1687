package controlplane

import (
	"bytes"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

// volumePolicy refuses the PersistentVolumes that kube-controller-manager would reclaim by removing
// their hostPath from the machine on which it runs. It does that if the path contains /tmp/
// anywhere, and has no flag to prevent it. The reclaim policy Recycle is harmless, because
// recycling runs in a Pod, and Pods are simulated.
const volumePolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: keep-host-paths}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [persistentvolumes], operations: [CREATE, UPDATE]}]
  validations:
  - expression: "!has(object.spec.hostPath) || !object.spec.hostPath.path.contains('/tmp/') ||
      object.spec.persistentVolumeReclaimPolicy != 'Delete'"
    message: "the reclaim policy Delete would remove the hostPath from your machine: use Retain, or a path without /tmp/"
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: keep-host-paths}
spec: {policyName: keep-host-paths, validationActions: [Deny]}`

// enforceVolumePolicy applies volumePolicy and waits until it is in effect, which takes about a
// second. It does nothing if the API server does not enforce admission policies.
func (c *ControlPlane) enforceVolumePolicy(ctx context.Context) error {
	// The metrics name each enabled admission plugin, because the API server writes objects before
	// it becomes ready.
	metrics, err := c.kube.Discovery().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return fmt.Errorf("read the API server's metrics: %w", err)
	}
	if !bytes.Contains(metrics, []byte(`admission_duration_seconds_count{name="ValidatingAdmissionPolicy"`)) {
		return nil
	}
	err = c.Apply(ctx, []byte(volumePolicy))
	if meta.IsNoMatchError(err) { // Kubernetes is older than 1.30.
		return nil
	}
	if err != nil {
		return err
	}
	probe := &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: "probe"},
		Spec: corev1.PersistentVolumeSpec{
			Capacity:                      corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1")},
			AccessModes:                   []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			PersistentVolumeSource:        corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/tmp/probe"}},
		},
	}
	return wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		_, err := c.kube.CoreV1().PersistentVolumes().Create(ctx, probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return apierrors.IsForbidden(err), c.Err()
	})
}
