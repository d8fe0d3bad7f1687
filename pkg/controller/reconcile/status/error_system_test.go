package status_test

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func TestEveryMissingPermissionIsWaiting(t *testing.T) {
	control, ctx := plane.ForTest(t), t.Context()
	err := control.Apply(ctx, []byte(`
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: operator}, rules: [
  {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles, clusterrolebindings], verbs: [create, update]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: operator},
 roleRef: {kind: ClusterRole, name: operator}, subjects: [{kind: User, name: operator}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: existing}}`))
	if err != nil {
		t.Fatal(err)
	}
	config := rest.CopyConfig(control.Config())
	config.Impersonate.UserName = "operator"
	client := kubernetes.NewForConfigOrDie(config).RbacV1().RESTClient()

	const owner = `{apiVersion: v1, kind: Node, name: a, uid: a`
	for name, test := range map[string]struct{ verb, path, object, wantCause string }{
		"a verb": {"POST", "namespaces/default/roles", `{metadata: {name: a}}`, "cannot create"},
		"bind": {"POST", "clusterrolebindings",
			`{metadata: {name: a}, roleRef: {kind: ClusterRole, name: cluster-admin}}`, "not currently held: {"},
		"escalate": {"POST", "clusterroles",
			`{metadata: {name: a}, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}`, "not currently held: {"},
		"escalate, for an aggregation": {"POST", "clusterroles",
			`{metadata: {name: a}, aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}`, "aggregationRule"},
		"the finalizers of an owner": {"POST", "clusterroles",
			`{metadata: {name: a, ownerReferences: [` + owner + `, blockOwnerDeletion: true}]}}`, "finalizers"},
		"delete, for an adoption": {"PUT", "clusterroles/existing",
			`{metadata: {name: existing, ownerReferences: [` + owner + `}]}}`, "can't delete"},
	} {
		body, err := yaml.YAMLToJSON([]byte(test.object))
		if err != nil {
			t.Fatal(err)
		}
		var got string
		poll.Eventually(t, "the authorizer to see the operator's role", func() error {
			request := client.Verb(test.verb).Suffix(test.path).SetHeader("Content-Type", "application/json").Body(body)
			err := request.Param("dryRun", metav1.DryRunAll).Do(ctx).Error()
			if err == nil {
				t.Fatalf("%s: got no error, want a refusal", name)
			}
			if got = status.FromError(err).String(); test.wantCause != "cannot create" && strings.Contains(got, `User "operator" cannot`) {
				return fmt.Errorf("got %s, want %q in it", got, test.wantCause)
			}
			return nil
		})
		if !strings.HasPrefix(got, "Waiting (PermissionDenied): ") || !strings.Contains(got, test.wantCause) {
			t.Errorf("%s: got %q, want Waiting (PermissionDenied) with %q", name, got, test.wantCause)
		}
	}
}
