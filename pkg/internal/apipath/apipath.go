// Package apipath parses the paths of requests to the Kubernetes API.
package apipath

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Path identifies the collection, the object or the subresource that a request addresses.
type Path struct {
	Resource schema.GroupVersionResource
	// Namespace is empty for a cluster-scoped resource, and for a request across all namespaces.
	// A Namespace object is itself cluster-scoped, so its name is in Name.
	Namespace string
	// Name is empty for a collection.
	Name string
	// Subresource is empty unless the path addresses one, such as "status".
	Subresource string
}

// Parse parses a path in one of these forms:
//
//	/api/VERSION[/namespaces/NAMESPACE]/RESOURCE[/NAME[/SUBRESOURCE]]
//	/apis/GROUP/VERSION[/namespaces/NAMESPACE]/RESOURCE[/NAME[/SUBRESOURCE]]
//
// It returns false for any other path, such as a discovery path or a path with a trailing slash.
func Parse(path string) (Path, bool) {
	path, isAbsolute := strings.CutPrefix(path, "/")
	segments := strings.Split(path, "/")
	if !isAbsolute || slices.Contains(segments, "") {
		return Path{}, false
	}

	var p Path
	switch {
	case segments[0] == "api" && len(segments) > 2:
		p.Resource.Version = segments[1]
		segments = segments[2:]
	case segments[0] == "apis" && len(segments) > 3:
		p.Resource.Group = segments[1]
		p.Resource.Version = segments[2]
		segments = segments[3:]
	default:
		return Path{}, false
	}
	if len(segments) > 2 && segments[0] == "namespaces" {
		// The path of a Namespace's subresource has the same form as the path of a collection in
		// that namespace. Only the names of the two subresources tell them apart.
		isNamespaceSubresource := p.Resource.Group == "" && (segments[2] == "status" || segments[2] == "finalize")
		if !isNamespaceSubresource {
			p.Namespace = segments[1]
			segments = segments[2:]
		}
	}
	switch len(segments) {
	case 1:
		p.Resource.Resource = segments[0]
	case 2:
		p.Resource.Resource = segments[0]
		p.Name = segments[1]
	case 3:
		p.Resource.Resource = segments[0]
		p.Name = segments[1]
		p.Subresource = segments[2]
	default:
		return Path{}, false
	}
	return p, true
}

// ParseSuffix is like Parse, but ignores a prefix before the API path. Such a prefix occurs if the
// cluster's URL includes a path, such as /k8s/clusters/c-1.
//
// The prefix can itself look like the start of an API path. ParseSuffix therefore tries each suffix
// of path, starting with the longest. It returns the first result for which accept returns true.
func ParseSuffix(path string, accept func(Path) bool) (Path, bool) {
	for {
		start := strings.Index(path, "/api")
		if start < 0 {
			return Path{}, false
		}
		if p, ok := Parse(path[start:]); ok && accept(p) {
			return p, true
		}
		path = path[start+1:]
	}
}
