package child_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// messageOf returns the message that an owner shows for err.
func messageOf(err error) string {
	if err == nil {
		return "no error"
	}
	return fmt.Sprintf("%+v", status.FromError(err))
}

func TestErrorsNameTheNamespaceOfAChild(t *testing.T) {
	const manifest = `{apiVersion: v1, kind: ConfigMap, metadata: {namespace: prod}}`
	owner := newOwner(clusterScoped)
	stranger := newChild(t, settings, controlledBy("Team", "other"))
	apply := func(set *child.Set[object]) error {
		_, err := set.Apply(t.Context(), owner, parse(t, manifest))
		return err
	}
	for name, test := range map[string]struct {
		cached []object
		script []call
		call   func(*child.Set[object]) error
		is     func(error) bool
	}{
		"an invalid child": {script: []call{{request: applyCreate, err: errInvalid}}, call: apply, is: apierrors.IsInvalid},
		"a stranger's object": {
			cached: []object{stranger}, script: []call{{request: get, response: stranger}}, call: apply, is: apierrors.IsAlreadyExists,
		},
		"a terminating child": {
			cached: []object{newChild(t, settings, deleting)}, script: []call{{request: get, response: newChild(t, settings, deleting)}},
			call: apply, is: func(err error) bool { return strings.Contains(messageOf(err), "ChildTerminating") },
		},
		"a failed Create": {
			script: []call{{request: "create prod/x", err: errInvalid}}, is: apierrors.IsInvalid,
			call: func(set *child.Set[object]) error {
				_, err := set.Create(t.Context(), owner, &unstructured.Unstructured{Object: parse(t, manifest)})
				return err
			},
		},
		"a failed Prune": {
			cached: []object{newChild(t, settings)}, is: apierrors.IsServiceUnavailable,
			script: []call{{request: "delete prod/x uid=x-uid propagation=Background", err: errUnavailable}},
			call:   func(set *child.Set[object]) error { return set.Prune(child.ResetFailures(t.Context()), owner) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			set, server := newSet(t, test.script, test.cached...)

			err := test.call(set)

			server.expectScriptDone(t)
			if got := messageOf(err); !test.is(err) || strings.Count(got, `namespace "prod"`) != 1 {
				t.Errorf("got %s, want the original error, and its namespace once", got)
			}
		})
	}
}

func TestErrorNamesWhatKeepsANamespaceTerminating(t *testing.T) {
	withTeams(t, func(t *testing.T, o *teams) {
		pay := o.create(teamKind, "pay")
		o.expectControl(pay, "pay-prod", 1)
		held := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "held", Finalizers: []string{"example.com/hold"}}}
		kube := kubernetes.NewForConfigOrDie(plane.ForTest(t).Config())
		_, err := kube.CoreV1().ConfigMaps(o.prefix+"pay-prod").Create(t.Context(), held, metav1.CreateOptions{})
		mustSucceed(t, err)
		mustSucceed(t, o.namespaces.Delete(t.Context(), o.prefix+"pay-prod", metav1.DeleteOptions{}))

		poll.Eventually(t, "the error to name the finalizer", func() error {
			if got := messageOf(o.ensure(pay, "pay-prod")); !strings.Contains(got, "example.com/hold") {
				return fmt.Errorf("got %s", got)
			}
			return nil
		})
	})
}
