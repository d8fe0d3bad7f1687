package child

import (
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child/internal/removal"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child/internal/revision"
	"github.com/steadwatch/steadwatch/pkg/internal/writeerror"
)

// An apply removes only the fields that its field manager owns alone. To remove the fields of other
// writers from a workload or a Service, a Set first takes them over, by editing the managedFields.
// docs/reference/controller.md says which fields go, and package removal finds them.

var deploymentKind = schema.GroupKind{Group: "apps", Kind: "Deployment"}

// sendWithTakeover is like send, but first takes over the fields that have to go. The cached child
// shows whether it has shared fields, and the API server's rejection whether it can have excluded
// fields. Without either, the apply is the only request.
func (a *attempt[T]) sendWithTakeover(ctx context.Context) (none T, _ error) {
	var rejection error
	resumesTakeover := a.lastDryRun.input != ""
	if fields := a.classifyFields(); fields.SelectShared(nil).Empty() && !resumesTakeover {
		child, err := a.sendAndReportKept(ctx, fields, nil)
		if !apierrors.IsInvalid(err) {
			return child, err
		}
		rejection = err
	}
	if err := a.readLive(ctx); err != nil {
		return none, err
	}
	fields := a.classifyFields()
	hasTakenOver, err := a.takeOver(ctx, fields)
	switch {
	case err != nil && !writeerror.IsRefusal(err):
		return none, err
	case !hasTakenOver && rejection != nil:
		return none, rejection
	case err != nil && fields.Shared().Has(removal.ServiceType):
		return none, err // a plain apply would leave the Service public for good
	}
	return a.sendAndReportKept(ctx, fields, err)
}

// classifyFields returns who has which fields of the current child. Our earlier fields that an undo
// has brought back count as dropped.
func (a *attempt[T]) classifyFields() removal.Fields {
	fields := removal.Fields{Configured: a.desired.Object, Ours: a.ownership.Ours, Dropped: fieldpath.NewSet()}
	fields.Theirs, fields.Applied = a.ownership.Theirs()
	if fields.Theirs.Empty() && !a.isLive { // nothing is shared, so save the work
		return fields
	}
	undone := a.undoneFields()
	if a.isLive { // the cache lacks the record, which tells our earlier fields from those of others
		undone = revision.Select(a.current.GetAnnotations()[templateAnnotation], undone)
	}
	fields.Dropped = a.ownership.Dropped(a.desired.Object).Union(undone)
	return fields
}

// undoneFields returns the fields that kubectl rollout undo has written to a Deployment, and that
// the configuration does not set. The field manager of an undo has no fixed name, but no other edit
// writes an earlier hash annotation back.
func (a *attempt[T]) undoneFields() *fieldpath.Set {
	if a.desired.GroupVersionKind().GroupKind() != deploymentKind {
		return fieldpath.NewSet()
	}
	return a.ownership.WrittenWith(hashPath, revision.TemplatePath, a.desired.Object)
}

// leftovers returns the dropped fields that a plain apply keeps, except those that are shared on
// purpose. After an undo to a revision without a record, any undone field can be a dropped one.
func (a *attempt[T]) leftovers(fields removal.Fields) *fieldpath.Set {
	kept := fields.Shared()
	if a.current.GetAnnotations()[templateAnnotation] == "" {
		kept = kept.Union(a.undoneFields())
	}
	return kept.RecursiveDifference(removal.SharedOnPurpose)
}

// takeOver makes the Set the only manager of the fields that have to go, and reports whether it has
// written. It writes only if a dry run accepts the child without these fields. If the following
// apply fails, its retry removes them like the Set's own fields, so takeOver records the Events.
func (a *attempt[T]) takeOver(ctx context.Context, fields removal.Fields) (hasTakenOver bool, _ error) {
	if sized, ok := any(a.current).(interface{ Size() int }); ok && sized.Size() > maxTakeoverBytes {
		return false, apierrors.NewBadRequest(fmt.Sprintf("fields of other writers stay in a child of over %d bytes", maxTakeoverBytes))
	}
	live := contentOf(a.current)
	shared := fields.SelectShared(live)
	excluded := fieldpath.NewSet(fields.Excluded(live, shared)...)
	if (shared.Empty() && excluded.Empty()) || removal.HasDuplicateKeys(a.desired.Object) {
		return false, nil
	}
	transfer, err := a.ownership.TakeOver(shared, excluded, a.desired.GetAPIVersion())
	if err != nil {
		return false, err
	}

	// A dry run of an apply would use the stored managedFields, so send an equivalent patch.
	if err := a.tryPatch(ctx, removal.MergePatch(a.desired.Object, live, transfer.Ours, transfer.Theirs), live); err != nil {
		return false, err
	}
	// desired has the version of the child whose owner reference was checked. current can be newer.
	patched, err := a.set.patchMetadata(ctx, a.desired, map[string]any{"managedFields": transfer.Entries})
	if err != nil {
		return false, err
	}
	a.desired.SetResourceVersion(patched.GetResourceVersion())

	a.reportFields("FieldRemoved", "removed", excluded, fieldpath.NewSet(), "excludes it.")
	a.reportFields("FieldRemoved", "removed", shared.RecursiveDifference(excluded), fields.Theirs, "no longer has it.")
	return true, nil
}

// dryRun describes a dry run of a takeover. Its input omits the status and the resourceVersion.
type dryRun struct {
	input string
	err   error
}

// tryPatch sends a strategic merge patch for live as a dry run, unless an earlier attempt has got
// the answer for the same input. The write of a retry then follows its read at once, and gets
// through even if the status of the child changes all the time.
func (a *attempt[T]) tryPatch(ctx context.Context, patch, live map[string]any) error {
	data, _ := json.Marshal(patch) // cannot fail: it was decoded from JSON
	unstructured.RemoveNestedField(patch, "metadata", "resourceVersion")
	input, _ := json.Marshal([]any{patch, live["spec"], a.current.GetLabels(), a.current.GetAnnotations()})
	if a.lastDryRun.input == string(input) && !apierrors.IsConflict(a.lastDryRun.err) {
		return a.lastDryRun.err
	}
	_, err := a.set.client(a.desired.GetNamespace()).Patch(ctx, a.desired.GetName(), types.StrategicMergePatchType, data,
		metav1.PatchOptions{
			FieldManager:    a.set.owner.fieldManager,
			DryRun:          []string{metav1.DryRunAll},
			FieldValidation: metav1.FieldValidationStrict, // an apply rejects unknown fields too
		})
	a.lastDryRun = dryRun{string(input), err}
	return err
}

// sendAndReportKept is like send, but also records Events for the dropped fields that other writers
// still have in the result. refusal is the error of the takeover, or nil.
func (a *attempt[T]) sendAndReportKept(ctx context.Context, fields removal.Fields, refusal error) (T, error) {
	child, err := a.send(ctx)
	leftovers := a.leftovers(fields)
	if err != nil || leftovers.Empty() {
		return child, err
	}
	advice := "Edit the child to remove it."
	if refusal != nil {
		advice = fmt.Sprintf("The removal was refused: %v", refusal)
	}
	// If the managedFields exceed a limit, the next Apply reports that.
	if after, err := a.set.parser.OwnershipOf(child); err == nil {
		theirs, _ := after.Theirs()
		a.reportFields("FieldKept", "kept", leftovers.Intersection(theirs), theirs, "does not have it. "+advice)
	}
	return child, nil
}
