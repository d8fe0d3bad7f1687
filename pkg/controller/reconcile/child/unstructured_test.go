package child_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
)

// A template renders "team: {{ .team }}" as null if the value is empty.
func TestNullLabelInASelectorIsRefused(t *testing.T) {
	for _, test := range []struct{ apiVersion, content, wantPath string }{
		{
			"networking.k8s.io/v1", `spec: {ingress: [{from: [{}, {namespaceSelector: {matchLabels: {team: }}}]}]}`,
			`spec.ingress[0].from[1].namespaceSelector.matchLabels["team"]`,
		},
		{
			"rbac.authorization.k8s.io/v1", `aggregationRule: {clusterRoleSelectors: [{matchLabels: {team: }}]}`,
			`aggregationRule.clusterRoleSelectors[0].matchLabels["team"]`,
		},
		{"apps/v1", `spec: {template: {spec: {nodeSelector: {pool: }}}}`, `spec.template.spec.nodeSelector["pool"]`},
		{"v1", `spec: {nodeSelector: {pool: }}`, `spec.nodeSelector["pool"]`},
		{"v1", `spec: {selector: {a: b, d: , c: , e: }}`, `spec.selector["c"]`},
		{"example.com/v1", `spec: {pods: {matchLabels: {team: }}}`, `spec.pods.matchLabels["team"]`},
	} {
		set, server := newSet(t, nil)
		content := parse(t, `{apiVersion: `+test.apiVersion+`, `+test.content+`}`)

		_, applyErr := set.Apply(t.Context(), newOwner(), content)
		_, createErr := set.Create(t.Context(), newOwner(), &unstructured.Unstructured{Object: content})

		server.expectScriptDone(t)
		for _, err := range []error{applyErr, createErr} {
			if !controller.IsTerminal(err) || !strings.HasPrefix(err.Error(), test.wantPath) {
				t.Errorf("%s: got error %v, want a terminal error that names %s", test.content, err, test.wantPath)
			}
		}
	}
}

func TestNullThatIsNoLabelOfASelectorIsAccepted(t *testing.T) {
	t.Parallel()
	for resource, manifest := range map[string]string{
		"persistentvolumeclaims": `{apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce],
			resources: {requests: {storage: 1Gi}}, selector: {matchLabels: {team: ""}, matchExpressions: }}}`,
		"podtemplates": `{apiVersion: v1, kind: PodTemplate, template: {spec: {containers: [{name: a, image: a}],
			volumes: [{name: a, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce],
			resources: {requests: {storage: 1Gi}}, selector: {matchLabels: , matchExpressions: [{key: team, operator: Exists}]}}}}}]}}}`,
		"services":   `{apiVersion: v1, kind: Service, metadata: {labels: {team: }}, spec: {selector: , ports: [{port: 80}]}}`,
		"configmaps": `{apiVersion: v1, kind: ConfigMap, data: {selector: , matchLabels: }}`,
	} {
		newFixture(t, services.GroupVersion().WithResource(resource)).mustApply(manifest)
	}
}

func TestManyNullLabelsBelowALongKeyTakeLittleMemory(t *testing.T) {
	labels := map[string]any{}
	for n := range 2000 {
		labels[strconv.Itoa(n)] = nil
	}
	content := map[string]any{"spec": map[string]any{strings.Repeat("k", 50_000): map[string]any{"matchLabels": labels}}}
	set, _ := newSet(t, nil)

	var err error
	allocated := bytesAllocatedBy(func() { _, err = set.Apply(t.Context(), newOwner(), child.Unstructured(content)) })

	if err == nil || !strings.Contains(err.Error(), `.matchLabels["0"]`) {
		t.Errorf("got error %.100v, want an error that names the first label", err)
	}
	if allocated > 5<<20 {
		t.Errorf("got %d KiB allocated for a configuration of 70 KiB, want at most 5 MiB", allocated>>10)
	}
}

// A json.Decoder with UseNumber returns numbers of this type.
func TestJSONNumberIsSentAsANumber(t *testing.T) {
	t.Parallel()
	f := newFixture(t, services)
	content := parse(t, `{apiVersion: v1, kind: Service}`)
	content["spec"] = map[string]any{"ports": []any{map[string]any{"port": json.Number("80")}}}

	if _, err := f.set.Apply(t.Context(), f.owner, content); err != nil {
		t.Errorf("got error %v, want none", err)
	}
}
