package sweep

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// errBlocked means that the controller or the cluster has to do something before a step can be taken.
var errBlocked = errors.New("the step cannot be taken")

// user takes the steps of a run, as a user of the controller would. Its requests get no faults.
type user struct {
	*environment
	steps []parsedStep
}

// takeStep takes a step as soon as that is possible. It returns errBlocked if it never is.
func (u *user) takeStep(n int) error {
	var blocked error
	isTaken, err := u.activity.waitFor(u.ctx, func() (bool, error) {
		if blocked = u.tryStep(n); errors.Is(blocked, errBlocked) {
			return false, nil
		}
		return true, blocked
	})
	if err == nil && !isTaken {
		return blocked
	}
	return err
}

// tryStep takes a step if that is possible now. If it returns errBlocked, it has changed nothing.
func (u *user) tryStep(n int) error {
	step := u.steps[n]
	var objects Objects
	var names []string
	for _, o := range step.objects {
		resolved, err := u.resolve(step.verb, o)
		if err != nil {
			return fmt.Errorf("step %d: %w", n+1, err)
		}
		objects = append(objects, resolved...)
	}
	for _, o := range objects {
		names = append(names, u.normalizer.NameOf(o))
	}
	if step.propagation != metav1.DeletePropagationBackground {
		names = append(names, "with the policy "+string(step.propagation))
	}

	u.requests.beginStep(n)
	u.trace.addHeading(fmt.Sprintf("step %d: %s %s", n+1, step.verb, strings.Join(names, ", ")))
	for _, o := range objects {
		if err := u.write(step, o); err != nil {
			return fmt.Errorf("step %d: %s %s: %w", n+1, step.verb, u.normalizer.NameOf(o), err)
		}
	}
	u.activity.noteChange()
	return nil
}

// resolve returns the objects to write for one object of a step. That is the object itself, unless
// it is a pattern for a deletion. resolve returns errBlocked if the write is not possible now.
func (u *user) resolve(verb string, o *unstructured.Unstructured) (Objects, error) {
	name := u.normalizer.NameOf(o)
	key, err := u.scope.cluster.keyOf(o, u.scope.namespace)
	if err != nil {
		return nil, err
	}
	if err := u.scope.checkWrite(key); err != nil {
		return nil, fmt.Errorf("%s %s: %w", verb, name, err)
	}

	if key.name == "" {
		objects, err := u.scope.cluster.list(u.ctx, key)
		objects = slices.DeleteFunc(objects, func(other *unstructured.Unstructured) bool { return !selects(o, other) })
		if err == nil && len(objects) == 0 {
			err = fmt.Errorf("%w: no %s matches", errBlocked, o.GetKind())
		}
		for _, match := range objects {
			u.normalizer.AddObject(match)
		}
		return objects, err
	}
	switch current, err := u.scope.cluster.get(u.ctx, key); {
	case err != nil:
		return nil, err
	case verb == "apply" && current != nil && current.GetDeletionTimestamp() != nil:
		return nil, fmt.Errorf("%w: %s is still being deleted", errBlocked, name)
	case verb != "apply" && current == nil:
		return nil, fmt.Errorf("%w: %s does not exist", errBlocked, name)
	}
	return Objects{o}, nil
}

// write applies, patches or deletes one object, and adds it to the objects of the run.
func (u *user) write(step parsedStep, o *unstructured.Unstructured) error {
	key, err := u.scope.cluster.keyOf(o, u.scope.namespace)
	if err != nil {
		return err
	}
	if err := u.recorder.watch(key.resource); err != nil {
		return err
	}
	before, err := u.scope.cluster.get(u.ctx, key)
	if err != nil {
		return err
	}
	u.recorder.include(key, before == nil)

	const fieldManager = "user"
	client := u.scope.cluster.clientFor(key)
	switch step.verb {
	case "apply":
		_, err = client.Apply(u.ctx, key.name, o, metav1.ApplyOptions{FieldManager: fieldManager, Force: true})
	case "delete":
		err = client.Delete(u.ctx, key.name, metav1.DeleteOptions{PropagationPolicy: &step.propagation})
		if apierrors.IsNotFound(err) { // It has been deleted together with another object of the step.
			return nil
		}
	case "patch":
		patch, _ := o.MarshalJSON() // It was decoded from JSON.
		options := metav1.PatchOptions{FieldManager: fieldManager, FieldValidation: metav1.FieldValidationStrict}
		_, err = client.Patch(u.ctx, key.name, types.MergePatchType, patch, options)
		if err == nil && o.Object["status"] != nil {
			_, err = client.Patch(u.ctx, key.name, types.MergePatchType, patch, options, "status")
			if apierrors.IsNotFound(err) { // The kind has no such subresource, so the first patch has set the status.
				return nil
			}
		}
	}
	return err
}

// unmetWants returns a finding for each object in a step's Want and Gone that is not as the step says.
func (u *user) unmetWants(n int) (unmet []compare.Finding, _ error) {
	step := u.steps[n]
	for i, pattern := range slices.Concat(step.want, step.gone) {
		key, err := u.scope.cluster.keyOf(pattern, u.scope.namespace)
		if err != nil {
			return nil, fmt.Errorf("step %d: %w", n+1, err)
		}
		objects, err := u.scope.cluster.list(u.ctx, key)
		if err != nil {
			return nil, err
		}

		finding := compare.Finding{Kind: compare.Failed, Field: compare.Field{Object: u.normalizer.NameOf(pattern)}}
		if isWanted := i < len(step.want); !isWanted {
			if slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool { return selects(pattern, o) }) {
				finding.Message = fmt.Sprintf("step %d wants it gone, but it exists", n+1)
			}
		} else if m := findWanted(pattern, objects); m != nil {
			finding.Message, finding.Quote = fmt.Sprintf("step %d wants it, but %s", n+1, m.problem), u.normalizer.Text(m.value)
		}
		if finding.Message != "" {
			unmet = append(unmet, finding)
		}
	}
	return unmet, nil
}

// findWanted returns nil if an object matches a pattern, and otherwise why the last candidate does not.
func findWanted(pattern *unstructured.Unstructured, objects Objects) *mismatch {
	m := &mismatch{problem: "there is none"}
	for _, o := range objects {
		if !matchesName(pattern, o) {
			continue
		}
		if m = firstMismatch("", pattern.Object, o.Object); m == nil {
			break
		}
	}
	return m
}
