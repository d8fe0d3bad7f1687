package external

import (
	"fmt"
	"slices"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// ownResources returns the results of a search that belong to the object with the given tags.
// recordedID is the resource that the object has written, if any.
func ownResources(resources []Resource, tags Tags, recordedID string) ([]Resource, error) {
	var own []Resource
	for _, r := range resources {
		hasUID, hasIdentity := r.Tags.UID == tags.UID, r.Tags.Identity == tags.Identity
		switch {
		case hasUID && !hasIdentity && r.Tags.Identity != "":
			return nil, degraded("OtherInstallation", "the resource %s has the identity %s: start the controller with the name "+
				"of that installation. If this cluster is a clone, remove the finalizer, and create the object again.",
				r.ID, r.Tags.Identity)
		case slices.ContainsFunc(own, func(seen Resource) bool { return seen.ID == r.ID }):
			// The search has found the resource once for each tag.
		case hasUID, hasIdentity && recordedID == "":
			// Only an object that has never had a resource takes one over. Otherwise the old
			// cluster would take it back from a restored one.
			own = append(own, r)
		}
	}
	return own, nil
}

// onlyResource returns the object's resource, or the zero value if one has to be created.
func onlyResource(resources []Resource, tags Tags, recordedID string) (Resource, error) {
	own, err := ownResources(resources, tags, recordedID)
	switch {
	case err != nil:
		return Resource{}, err
	case len(own) == 1:
		return own[0], nil
	case len(own) > 1:
		var ids []string
		for _, r := range own {
			ids = append(ids, r.ID)
		}
		slices.Sort(ids)
		return Resource{}, degraded("DuplicateResources", "the resources %v belong to this object: delete all but one", ids)
	case recordedID == "":
		return Resource{}, nil
	case slices.ContainsFunc(resources, func(r Resource) bool { return r.ID == recordedID }):
		return Resource{}, degraded("TakenOver", "an object in another cluster with the same name of the installation has taken "+
			"over the resource %s. Deleting this object leaves the resource alone.", recordedID)
	}
	return Resource{}, degraded("ResourceLost", "the resource %s no longer exists, or has lost its tags. "+
		"To get an empty resource, delete this object and create it again.", recordedID)
}

// degradedError is retried like any other error, and status.FromError reports it as Degraded.
type degradedError struct{ reason, message string }

func degraded(reason, format string, args ...any) error {
	return degradedError{reason, fmt.Sprintf(format, args...)}
}

func (e degradedError) Error() string       { return e.message }
func (e degradedError) State() status.State { return status.Degraded(e.reason, e.message) }
