package stall

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// HasOutdatedStatus reports whether the status of o describes an older generation. It returns
// false for an object that is being deleted, which might only wait for another finalizer.
func HasOutdatedStatus(o metav1.Object) bool {
	return statusfield.IsOutdated(o) && o.GetDeletionTimestamp() == nil
}
