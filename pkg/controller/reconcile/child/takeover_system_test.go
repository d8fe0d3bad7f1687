package child_test

import (
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

const databaseCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: databases.test.example.com}
spec:
  group: test.example.com
  scope: Namespaced
  names: {kind: Database, plural: databases}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              version: {type: integer}
              size: {type: integer, default: 1}
              tls: {type: object, required: [secretName], properties: {secretName: {type: string}}}
              values: {type: object, x-kubernetes-preserve-unknown-fields: true}
`

func TestCustomResourceGetsAPlainApply(t *testing.T) {
	t.Parallel()
	mustSucceed(t, plane.ForTest(t).Apply(t.Context(), []byte(databaseCRD)))
	database := func(fields string) string {
		return `{apiVersion: test.example.com/v1, kind: Database, metadata: {name: x}, spec: {` + fields + `}}`
	}
	for name, test := range map[string]struct {
		patchType          types.PatchType
		theirs, ours, want string
	}{
		"a key in a free-form map": {types.MergePatchType, `values: {db: {token: t}}`, `values: {db: {host: h}}`,
			`{"size":1,"values":{"db":{"token":"t"}},"version":2}`},
		"a required field": {types.MergePatchType, `tls: {secretName: a}`, `tls: {secretName: a}`,
			`{"size":1,"tls":{"secretName":"a"},"version":2}`},
		"a field that is handed over": {types.ApplyPatchType, `size: 4`, `size: 4`, `{"size":4,"version":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, widgets.GroupVersion().WithResource("databases"))
			f.release(database(`version: 1`))
			f.patch(test.patchType, database(test.theirs))
			f.release(database(`version: 1, ` + test.ours))

			got := toJSON(f.mustApply(database(`version: 2`)).Object["spec"])

			f.expectRequests("PATCH 200")
			if got != test.want {
				t.Errorf("got the spec %s, want %s", got, test.want)
			}
		})
	}
}

// An applier that reacts to each event would take its field back after each takeover.
func TestInvalidConfigurationNeverWrites(t *testing.T) {
	t.Parallel()
	service := func(labels, spec string) string {
		return `{apiVersion: v1, kind: Service, metadata: {name: x, labels: {` + labels + `}}, spec: {` + spec + `}}`
	}
	const first, second = `{name: a, port: 1}`, `{name: b, port: 2}`
	for name, invalid := range map[string]string{
		"an invalid value": `ports: [` + first + `], sessionAffinity: Sometimes`,
		"an unknown field": `ports: [` + first + `], unknown: true`,
		"a wrong type":     `ports: [` + first + `], selector: [a]`,
		"a duplicate key":  `ports: [` + first + `, {name: c, port: 1}]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, services)
			f.release(service(`team: a`, `ports: [`+first+`, `+second+`]`))
			f.patch(types.ApplyPatchType, service(`team: a`, `ports: [`+second+`]`))
			before := f.live().GetResourceVersion()

			_, err := f.apply(service(``, invalid))

			if !apierrors.IsInvalid(err) || f.live().GetResourceVersion() != before {
				t.Errorf("got the error %v after the requests %q, want Invalid and no write", err, f.requests)
			}
		})
	}
}

func TestCronJobKeepsAVolumeThatAnotherWriterUses(t *testing.T) {
	t.Parallel()
	cronJob := func(containers, volumes string) string {
		return `{apiVersion: batch/v1, kind: CronJob, metadata: {name: x}, spec: {schedule: "@yearly", jobTemplate: {spec: {
 template: {spec: {restartPolicy: Never, containers: [` + containers + `], ` + volumes + `}}}}}}`
	}
	const volumes = `volumes: [{name: logs, persistentVolumeClaim: {claimName: logs}}]`
	for _, use := range []string{`volumeMounts: [{name: logs, mountPath: /l}]`, `volumeDevices: [{name: logs, devicePath: /l}]`} {
		t.Run(use, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, schema.GroupVersionResource{Group: "batch", Version: "v1", Resource: "cronjobs"})
			events := record.NewFakeRecorder(10)
			f.set.SetEvents(events)
			f.release(cronJob(`{name: app, image: one}`, ``))
			f.patch(types.StrategicMergePatchType, cronJob(`{name: shipper, image: shipper, `+use+`}`, volumes))
			f.release(cronJob(`{name: app, image: one}`, volumes))

			got := toJSON(f.release(cronJob(`{name: app, image: two}`, ``)).Object["spec"])

			if !strings.Contains(got, `"image":"two"`) || !strings.Contains(got, "claimName") {
				t.Errorf("got the spec %s, want the new image and the volume", got)
			}
			expectEvent(t, events, "FieldKept", `.volumes[name="logs"] (set by field manager "other")`, "Edit the child")
		})
	}
}

func TestSharedAndExcludedFieldsNeedOneTakeover(t *testing.T) {
	t.Parallel()
	f, events := newFixture(t, services), record.NewFakeRecorder(10)
	service := func(spec string) string {
		return `{apiVersion: v1, kind: Service, metadata: {name: x}, spec: {` + spec + `}}`
	}
	f.release(service(`ports: [{name: a, port: 1}]`))
	f.patch(types.MergePatchType, `{spec: {externalIPs: [192.0.2.1]}}`)
	f.release(service(`ports: [{name: a, port: 1}], externalIPs: [192.0.2.1]`))
	f.patch(types.MergePatchType, `{spec: {ports: [{name: a, port: 2}]}}`)
	f.set.SetEvents(events)

	f.mustApply(service(`ports: [{name: a, port: 1}]`))

	f.expectRequests("GET 200", "PATCH 200", "PATCH 200", "PATCH 200") // the dry run, the takeover and the apply
	close(events.Events)
	var got string
	for event := range events.Events {
		got += event + "\n"
	}
	for _, field := range []string{`.spec.externalIPs`, `.spec.ports[port=2,protocol="TCP"]`} {
		if !strings.Contains(got, `FieldRemoved services "x": removed `+field+` (set by field manager "other")`) {
			t.Errorf("got the Events %q, want one that removes %s", got, field)
		}
	}
}

func TestServiceKeepsASharedAnnotation(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: Service, metadata: {name: x, annotations: {%s}},
 spec: {type: LoadBalancer, ports: [{port: 80}]}}`
	f, events := newFixture(t, services), record.NewFakeRecorder(10)
	f.set.SetEvents(events)
	f.release(fmt.Sprintf(manifest, ``))
	f.patch(types.MergePatchType, `{metadata: {annotations: {example.com/internal: "true"}}}`)
	f.release(fmt.Sprintf(manifest, `example.com/internal: "true"`))

	got := f.mustApply(fmt.Sprintf(manifest, ``)).GetAnnotations()

	f.expectRequests("PATCH 200")
	if got["example.com/internal"] != "true" {
		t.Errorf("got the annotations %v, want example.com/internal to stay", got)
	}
	expectEvent(t, events, "FieldKept", `example.com/internal (set by field manager "other")`)
}

// The policy refuses every update that leaves the old label, so it refuses the takeover too.
func TestRefusedTakeoverDoesNotBlockACompliantRelease(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: Service, metadata: {name: x, labels: {tier: %s}}, spec: {ports: [{port: 80}], %s}}`
	f, events := newFixture(t, services), record.NewFakeRecorder(10)
	f.release(fmt.Sprintf(manifest, "old", ``))
	f.patch(types.MergePatchType, `{spec: {publishNotReadyAddresses: true}}`)
	f.release(fmt.Sprintf(manifest, "old", `publishNotReadyAddresses: true`))
	mustSucceed(t, plane.ForTest(t).Apply(t.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [services], operations: [UPDATE]}]
  validations: [{expression: "object.metadata.labels.tier != 'old'", reason: Forbidden}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s, validationActions: [Deny]}`, f.owner.Namespace)))
	poll.Eventually(t, "the policy", func() error {
		_, err := f.other.Update(t.Context(), f.live(), metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
		if !apierrors.IsForbidden(err) {
			return fmt.Errorf("got the error %w, want Forbidden", err)
		}
		return nil
	})
	f.set.SetEvents(events)

	f.mustApply(fmt.Sprintf(manifest, "new", ``))

	f.expectRequests("GET 200", "PATCH 200", "PATCH 403", "PATCH 200")
	expectEvent(t, events, "FieldKept", ".spec.publishNotReadyAddresses", "The removal was refused")
}

// With requests of 30 ms, a status that changes nine times a second changes within every three or four requests.
func TestTakeoverOutrunsABusyStatus(t *testing.T) {
	t.Parallel()
	const variable, probe = `image: one, env: [{name: HOTFIX, value: a}]`, `readinessProbe: {httpGet: {port: 80}}`
	for name, test := range map[string]struct{ hotfix, adopted, release, want string }{
		"a shared field":    {hotfix: variable, adopted: variable, release: `image: two`, want: `"image":"two","imagePullPolicy"`},
		"a refused removal": {hotfix: `image: hotfix`, adopted: `image: hotfix`, release: `workingDir: /new`, want: "/new"},
		"an excluded field": {hotfix: `readinessProbe: {tcpSocket: {port: 80}}`, adopted: `image: one`,
			release: `image: two, ` + probe, want: "httpGet"},
	} {
		for phase := range 3 {
			t.Run(fmt.Sprint(name, "/", phase), func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, deployments)
				f.release(deploymentWith(`image: one`))
				f.patch(types.StrategicMergePatchType, deploymentWith(test.hotfix))
				f.release(deploymentWith(test.adopted))
				requests := phase
				f.beforeRequest = func() {
					if requests++; requests%3 == 0 {
						status := fmt.Appendf(nil, `{"status": {"collisionCount": %d}}`, requests)
						_, err := f.other.Patch(t.Context(), "x", types.MergePatchType, status, metav1.PatchOptions{}, "status")
						mustSucceed(t, err)
					}
				}

				_, err := f.apply(deploymentWith(test.release))
				if apierrors.IsConflict(err) { // as the queue does
					f.syncCache()
					_, err = f.apply(deploymentWith(test.release))
				}

				if got := templateOf(f.live()); err != nil || !strings.Contains(got, test.want) || strings.Contains(got, "HOTFIX") {
					t.Errorf("got the error %v after the requests %q and the template %s, want the release within two calls",
						err, f.requests, got)
				}
			})
		}
	}
}
