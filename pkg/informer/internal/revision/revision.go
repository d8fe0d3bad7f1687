// Package revision compares resourceVersions.
package revision

import (
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// IsOlder reports whether the first resourceVersion is known to be older than the second. It
// returns false if they cannot be compared, for example because one of them is empty.
func IsOlder(version, than string) bool {
	order, err := resourceversion.CompareResourceVersion(version, than)
	return err == nil && order < 0
}

// IsComparable reports whether version is a number. An aggregated API server can use other values.
func IsComparable(version string) bool {
	_, err := resourceversion.CompareResourceVersion(version, version)
	return err == nil
}
