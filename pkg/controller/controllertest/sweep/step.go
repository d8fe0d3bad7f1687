package sweep

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// parsedStep is a Step for the namespace of one run.
type parsedStep struct {
	verb                string // apply, patch or delete
	objects, want, gone Objects
	propagation         metav1.DeletionPropagation
}

func (s Step) parse(namespace string) (step parsedStep, err error) {
	for verb, text := range map[string]string{"apply": s.Apply, "patch": s.Patch, "delete": s.Delete} {
		if text != "" && step.verb != "" {
			return step, errors.New("it has more than one of apply, patch and delete: make a step of each")
		}
		if text != "" {
			step.verb = verb
		}
	}
	if step.objects, err = parseObjects(s.Apply+s.Patch+s.Delete, namespace); err != nil {
		return step, fmt.Errorf("%s: %w", step.verb, err)
	}
	if step.want, err = parseObjects(s.Want, namespace); err != nil {
		return step, fmt.Errorf("want: %w", err)
	}
	if step.gone, err = parseObjects(s.Gone, namespace); err != nil {
		return step, fmt.Errorf("gone: %w", err)
	}
	step.propagation = cmp.Or(s.Propagation, metav1.DeletePropagationBackground)
	switch {
	case len(step.objects) == 0:
		return step, errors.New("it has no object to apply, patch or delete")
	case slices.ContainsFunc(step.objects, func(o *unstructured.Unstructured) bool { return o.GetName() == "" }):
		return step, fmt.Errorf("%s: an object has no metadata.name", step.verb)
	case s.Propagation != "" && s.Delete == "":
		return step, errors.New("propagation is only for delete")
	case !slices.Contains([]string{"Background", "Foreground", "Orphan"}, string(step.propagation)):
		return step, fmt.Errorf("propagation is %q: want Background, Foreground or Orphan", s.Propagation)
	}
	return step, nil
}

func parseObjects(text, namespace string) (objects Objects, _ error) {
	decoder := yaml.NewYAMLToJSONDecoder(strings.NewReader(strings.ReplaceAll(text, "$NAMESPACE", namespace)))
	for {
		var document json.RawMessage
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return objects, nil
		} else if err != nil {
			return nil, err
		}
		if len(document) == 0 || string(document) == "null" {
			continue // only comments
		}
		o := &unstructured.Unstructured{}
		if err := utiljson.Unmarshal(document, &o.Object); err != nil || o.GetAPIVersion() == "" || o.GetKind() == "" {
			return nil, fmt.Errorf("document %d is not an object with an apiVersion and a kind", len(objects)+1)
		}
		objects = append(objects, o)
	}
}

// errNotYet means that the controller or the cluster has to do something before a step can be taken.
var errNotYet = errors.New("the step cannot be taken")

// tryStep takes a step. If it returns errNotYet, it has changed nothing.
func (r *run) tryStep(ctx context.Context, n int) error {
	step := r.steps[n]
	var names []string
	for _, o := range step.objects {
		if err := r.checkPossible(ctx, step.verb, o); err != nil {
			return fmt.Errorf("step %d: %w", n+1, err)
		}
		names = append(names, nameOf(o, r.namespace))
	}
	if step.propagation != metav1.DeletePropagationBackground {
		names = append(names, "with the policy "+string(step.propagation))
	}
	r.journal.beginStep(n, step.verb+" "+strings.Join(names, ", "))
	for _, o := range step.objects {
		if err := r.writeAsUser(ctx, step, o); err != nil {
			return fmt.Errorf("step %d: %s %s: %w", n+1, step.verb, nameOf(o, r.namespace), err)
		}
	}
	r.activity.noteChange()
	return nil
}

func (r *run) checkPossible(ctx context.Context, verb string, o *unstructured.Unstructured) error {
	key, err := r.cluster.keyOf(o, r.namespace)
	if err != nil {
		return err
	}
	if err := r.checkInScope(key); err != nil {
		return fmt.Errorf("%s %s: %w", verb, nameOf(o, r.namespace), err)
	}
	current, err := r.cluster.get(ctx, key)
	switch {
	case err != nil:
		return err
	case verb == "apply" && current != nil && current.GetDeletionTimestamp() != nil:
		return fmt.Errorf("%w: %s is still being deleted", errNotYet, nameOf(o, r.namespace))
	case verb != "apply" && current == nil:
		return fmt.Errorf("%w: %s does not exist", errNotYet, nameOf(o, r.namespace))
	}
	return nil
}

func (r *run) writeAsUser(ctx context.Context, step parsedStep, o *unstructured.Unstructured) error {
	key, err := r.cluster.keyOf(o, r.namespace)
	if err != nil {
		return err
	}
	if err := r.recorder.watch(key.resource); err != nil {
		return err
	}
	before, err := r.cluster.get(ctx, key)
	if err != nil {
		return err
	}
	r.recorder.include(key, before == nil)

	const user = "user"
	client := r.cluster.clientFor(key)
	switch step.verb {
	case "apply":
		_, err = client.Apply(ctx, key.name, o, metav1.ApplyOptions{FieldManager: user, Force: true})
	case "delete":
		err = client.Delete(ctx, key.name, metav1.DeleteOptions{PropagationPolicy: &step.propagation})
		if apierrors.IsNotFound(err) { // it has gone with another object of the step
			return nil
		}
	case "patch":
		patch, _ := o.MarshalJSON() // it was decoded from JSON
		options := metav1.PatchOptions{FieldManager: user, FieldValidation: metav1.FieldValidationStrict}
		_, err = client.Patch(ctx, key.name, types.MergePatchType, patch, options)
		if err == nil && o.Object["status"] != nil {
			_, err = client.Patch(ctx, key.name, types.MergePatchType, patch, options, "status")
			if apierrors.IsNotFound(err) { // the kind has no such subresource, so the first patch has set the status
				return nil
			}
		}
	}
	return err
}

// unmetWants returns a difference for each object of a step's Want and Gone that is not as the step says.
func (r *run) unmetWants(ctx context.Context, n int) (unmet []difference, _ error) {
	step := r.steps[n]
	for i, pattern := range slices.Concat(step.want, step.gone) {
		key, err := r.cluster.keyOf(pattern, r.namespace)
		if err != nil {
			return nil, fmt.Errorf("step %d: %w", n+1, err)
		}
		list, err := r.cluster.clientFor(key).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		isWanted, found, why := i < len(step.want), false, "there is none"
		for _, o := range list.Items {
			if key.name == "" || key.name == o.GetName() {
				mismatch := firstMismatch("", pattern.Object, o.Object)
				found, why = found || mismatch == "" || !isWanted && key.name != "", mismatch
			}
		}
		subject := field{object: nameOf(pattern, r.namespace)}
		if isWanted && !found {
			unmet = append(unmet, difference{field: subject, text: "the step wants it, but " + why})
		} else if !isWanted && found {
			unmet = append(unmet, difference{field: subject, text: "the step wants it gone, but it exists"})
		}
	}
	return unmet, nil
}

// firstMismatch describes a field of pattern that value lacks, or in which it differs. It returns "" if there is none.
func firstMismatch(path string, pattern, value any) string {
	switch pattern := pattern.(type) {
	case map[string]any:
		fields, _ := value.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(pattern)) {
			if mismatch := firstMismatch(path+"."+name, pattern[name], fields[name]); mismatch != "" {
				return mismatch
			}
		}
	case []any:
		items, _ := value.([]any)
		for i, wanted := range pattern {
			if !slices.ContainsFunc(items, func(item any) bool { return firstMismatch(path, wanted, item) == "" }) {
				return fmt.Sprintf("%s lacks item %d: it is %s", path, i+1, toJSON(items))
			}
		}
	default:
		if pattern != value {
			return fmt.Sprintf("%s is %s", path, toJSON(value))
		}
	}
	return ""
}

// toJSON leaves the characters of HTML as they are, so that the data of a Secret can be recognized.
func toJSON(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // it was decoded from JSON
	return strings.TrimSpace(text.String())
}
