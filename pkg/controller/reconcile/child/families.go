package child

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// addSecondaryFamily adds the secondary IP family to desired, if desired is a Service that lists
// one family, and the current Service has two. The API server adds that family to a dual-stack
// Service, and then refuses every write that leaves it out. Only the policy SingleStack releases a
// family, and a Service keeps its policy if desired sets none.
func (a *attempt[T]) addSecondaryFamily(ctx context.Context) error {
	spec, _ := a.desired.Object["spec"].(map[string]any)
	configured, _ := spec["ipFamilies"].([]any)
	isService := a.desired.GetAPIVersion() == "v1" && a.desired.GetKind() == "Service"
	if !isService || len(configured) != 1 || spec["ipFamilyPolicy"] == string(corev1.IPFamilyPolicySingleStack) {
		return nil
	}
	if countFamilies(a.current) == 0 { // a Transform has dropped them
		// If the Service is gone, the write returns a Conflict, and the retry creates the Service.
		if err := a.readLive(ctx); err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	if countFamilies(a.current) < 2 {
		return nil
	}
	secondary := corev1.IPv4Protocol
	if configured[0] == string(corev1.IPv4Protocol) {
		secondary = corev1.IPv6Protocol
	}
	spec["ipFamilies"] = append(configured, string(secondary))
	return nil
}

// countFamilies returns the number of IP families of a Service, which can have any Go type.
func countFamilies(service metav1.Object) int {
	var decoded struct{ Spec struct{ IPFamilies []string } }
	data, _ := json.Marshal(service)   // cannot fail: it was decoded from a response
	_ = json.Unmarshal(data, &decoded) // cannot fail for a Service
	return len(decoded.Spec.IPFamilies)
}
