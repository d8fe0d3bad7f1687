package child

import (
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

var (
	hashPath       = pathOf("metadata", "annotations", hashAnnotation)
	generationPath = pathOf("metadata", "annotations", generationAnnotation)
	shardPath      = pathOf("metadata", "labels", informer.ShardLabel)

	// untracked contains the fields of a configuration that the API server does not record in
	// managedFields.
	untracked = fieldpath.NewSet(pathOf("apiVersion"), pathOf("kind"), pathOf("status"),
		pathOf("metadata", "name"), pathOf("metadata", "namespace"), pathOf("metadata", "generation"),
		pathOf("metadata", "creationTimestamp"))
)

func pathOf(names ...string) (path fieldpath.Path) {
	for _, name := range names {
		path = append(path, fieldpath.PathElement{FieldName: &name})
	}
	return path
}

// hasPartOf reports whether fields contains path, or any path below it.
func hasPartOf(fields *fieldpath.Set, path fieldpath.Path) bool {
	if fields.Has(path) {
		return true
	}
	for _, element := range path {
		below, found := fields.Children.Get(element)
		if !found {
			return false
		}
		fields = below
	}
	return true
}
