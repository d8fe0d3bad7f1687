package child_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestApplyKeepsTheSecondaryIPFamily(t *testing.T) {
	const one, both = `["IPv6"]`, `["IPv6","IPv4"]`
	service := func(spec string) string { return `{apiVersion: v1, kind: Service, spec: {` + spec + `}}` }
	for name, test := range map[string]struct {
		policy, live, want string
		isTrimmed          bool
	}{
		"dual-stack":           {policy: "PreferDualStack", live: both, want: both},
		"not in the cache":     {policy: "PreferDualStack", live: both, want: both, isTrimmed: true},
		"the policy is unset":  {policy: "null", live: both, want: both},
		"a single-stack child": {policy: "PreferDualStack", live: one, want: one},
		"it is released":       {policy: "SingleStack", live: both, want: one},
	} {
		t.Run(name, func(t *testing.T) {
			live := newChild(t, service(`ipFamilies: `+test.live), managedBy(ours(`{}`)))
			cached, calls := live.DeepCopy(), []call{{request: applyVersion7}}
			if test.isTrimmed {
				delete(cached.Object, "spec")
				calls = []call{{request: get, response: live}, {request: applyVersion7}}
			}
			set, server := newSet(t, calls, cached)

			applied, err := set.Apply(t.Context(), newOwner(), parse(t, service(`ipFamilies: [IPv6], ipFamilyPolicy: `+test.policy)))

			server.expectScriptDone(t)
			mustSucceed(t, err)
			if got, _, _ := unstructured.NestedSlice(applied.Object, "spec", "ipFamilies"); toJSON(got) != test.want {
				t.Errorf("got the families %s, want %s", toJSON(got), test.want)
			}
		})
	}
}
