package compare

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestCompareUpgrade(t *testing.T) {
	web := func(template string) string {
		return "kind: Deployment, metadata: {name: web, uid: $UID1}, spec: {template: {" + template + "}}"
	}
	secret := func(data string) string { return "kind: Secret, metadata: {name: a, uid: $UID2}, data: {" + data + "}" }
	pod := func(uid, image string) string {
		return "kind: Pod, metadata: {name: a, uid: " + uid + "}, image: " + image
	}
	for _, test := range []struct {
		reason                 string
		before, between, after string
		ignore                 []string
		want, wantOther        []string
	}{
		{reason: "nothing has changed", before: web("a: 1"), after: web("a: 1")},
		{
			reason: "a new field in the template", before: web("a: 1"), after: web("a: 1, preStop: 5"),
			want: []string{"Deployment/web .spec.template.preStop: has changed from none to 5, which rolls out the pods"},
		},
		{
			reason: "a new time in the template", before: web("at: '2026-01-01T11:00:00Z'"), after: web("at: '$NOW'"),
			want: []string{`Deployment/web .spec.template.at: has changed from "2026-01-01T11:00:00Z" to "2026-01-01T12:00:01Z", ` +
				"which rolls out the pods"},
		},
		{
			reason: "another order in the template",
			before: web("env: [{name: a}, {name: b}]"),
			after:  web("env: [{name: b}, {name: a}]"),
			want:   []string{"Deployment/web .spec.template.env(order): has changed from a, b to b, a, which rolls out the pods"},
		},
		{
			reason:  "the template is changed and changed back",
			before:  web("a: 1"),
			between: web("a: 2"),
			after:   web("a: 1"),
			want:    []string{"Deployment/web .spec.template.a: has changed from 1 to 2, which rolls out the pods"},
		},
		{
			reason: "one of two fields is accepted", before: web("a: 1, b: 1"), after: web("a: 2, b: 2"),
			ignore: []string{".spec.template.a"},
			want:   []string{"Deployment/web .spec.template.b: has changed from 1 to 2, which rolls out the pods"},
		},
		{
			reason: "any rollout is accepted",
			before: web("a: 1"),
			after:  web("a: 2"),
			ignore: []string{"Deployment/web (rollouts)"},
		},
		{
			reason: "a value of a Secret", before: secret("pin: MQ=="), after: secret("pin: Mg=="),
			want: []string{"Secret/a .data.pin: has changed"},
		},
		{
			reason: "a new key of a Secret", before: secret("pin: MQ=="), after: secret("pin: MQ==, more: Mg=="),
			wantOther: []string{"Secret/a .data.more: has changed from none to <hidden>"},
		},
		{
			reason: "a deleted object",
			before: pod("$UID1", "a"),
			want:   []string{"Pod/a (deletions): the upgrade deleted the object"},
		},
		{
			reason: "an object that is still being deleted", before: pod("$UID1", "a"),
			after: "kind: Pod, metadata: {name: a, uid: $UID1, deletionTimestamp: '$NOW'}",
			want:  []string{"Pod/a (deletions): the upgrade deleted the object"},
		},
		{
			reason: "a recreated object", before: pod("$UID1", "a"), after: pod("$UID2", "b"),
			want:      []string{"Pod/a (deletions): the upgrade deleted the object and created it again"},
			wantOther: []string{`Pod/a .image: has changed from "a" to "b"`},
		},
		{reason: "a new object", after: pod("$UID1", "a"), wantOther: []string{"Pod/a: was created"}},
		{
			reason:    "another field, but not a timestamp",
			before:    foo("status: {version: 1, at: '2026-01-01T11:00:00Z'}"),
			after:     foo("status: {version: 2, at: '$NOW'}"),
			wantOther: []string{"Foo/a .status.version: has changed from 1 to 2"},
		},
	} {
		r, snapshot := newTestRun(t, 1), UpgradeSnapshot{WritesStatus: map[string]bool{"Foo/a": true}}
		if test.before != "" {
			snapshot.Before = r.objects(test.before)
		}
		if test.between != "" {
			snapshot.Between = r.objects(test.between)
		}
		if test.after != "" {
			snapshot.After = r.objects(test.after)
		}
		ignore, err := ParseIgnoreList(test.ignore)
		if err != nil {
			t.Fatal(err)
		}

		findings, other := CompareUpgrade(snapshot, r.Normalizer)
		findings, _ = ignore.Filter(findings)

		if diff := cmp.Diff([][]string{test.want, test.wantOther}, [][]string{describeAll(findings), describeAll(other)}); diff != "" {
			t.Errorf("%s: the findings and the other changes (-want +got):\n%s", test.reason, diff)
		}
	}
}
