package sweep_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// version returns one version of a controller, which labels its Secret with that version. A buggy
// version replaces the password that another version has written. It also puts its version into the
// pod template, but only after a wait that is longer than the scenario's Settle.
func version(number int, isBuggy bool) sweep.RunFunc {
	label := fmt.Sprint("v", number)
	return newToy(func(c *toy) reconcileFunc {
		const wait = 4 * time.Second
		started := time.Now()
		c.queue.AddAfter("spec", wait)
		return func(spec *corev1.ConfigMap) error {
			password, mark := rand.Text(), "v1"
			if isBuggy && time.Since(started) >= wait {
				mark = label
			}
			current, err := c.secrets.Get(c.ctx, "password", metav1.GetOptions{})
			if err == nil && (!isBuggy || current.Labels["version"] == label) {
				password = string(current.Data["password"])
			}
			secret := corev1ac.Secret("password", c.namespace).WithLabels(map[string]string{"version": label}).
				WithData(map[string][]byte{"password": []byte(password)})
			_, secretErr := c.secrets.Apply(c.ctx, secret, metav1.ApplyOptions{FieldManager: "toy"})
			_, copyErr := c.ensureCopy(spec)
			return errors.Join(secretErr, copyErr, c.markPods(mark))
		}
	})
}

// widgetCRD writes a CRD with one version and some numbers in its spec, and returns its path.
func widgetCRD(t *testing.T, version string, fields ...string) []string {
	file := filepath.Join(t.TempDir(), "widgets.yaml")
	manifest := fmt.Appendf(nil, `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {kind: Widget, plural: widgets}
  scope: Namespaced
  versions:
  - name: %s
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {%s: {type: integer}}}}}}
`, version, strings.Join(fields, ": {type: integer}, "))
	if err := os.WriteFile(file, manifest, 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{file}
}

func widget(spec string) string {
	return "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}, spec: {" + spec + "}}"
}

var (
	createAll = sweep.Step{Apply: deployment + "\n---\n" + widget("size: 1") + "\n---\n" + spec("v: '1'")}
	editSpec  = sweep.Step{
		Patch: spec("v: '2'"),
		Want:  "{apiVersion: v1, kind: ConfigMap, metadata: {name: copy}, data: {v: '2'}}",
	}
)

// needFullControlPlane skips the test if an upgrade cannot start its control plane.
func needFullControlPlane(t *testing.T) {
	for _, name := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kwok"} {
		controlplane.Binary(t, name)
	}
}

func TestUpgradeBugAndTwin(t *testing.T) {
	t.Parallel()
	upgrade := func(t *testing.T, isBuggy bool) (*sweep.Report, error) {
		needFullControlPlane(t)
		newField := sweep.Step{Patch: widget("color: 7")}
		s := sweep.Scenario{
			Controller: version(2, isBuggy),
			CRDs:       widgetCRD(t, "v1", "size", "color"),
			Steps:      []sweep.Step{createAll, editSpec, newField},
			Upgrade:    &sweep.Upgrade{Previous: version(1, false), CRDs: widgetCRD(t, "v1", "size"), AfterStep: 1},
			Timeout:    shortTimeout,
		}
		return sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("^upgrade$"), Verbose: true})
	}

	t.Run("bug", func(t *testing.T) {
		t.Parallel()
		report, err := upgrade(t, true)
		expect(t, report, err, "1 of 1 runs have findings", "Secret/password .data.password: has changed\n", "step 3: patch Widget/a",
			`Deployment/web .spec.template.metadata.annotations.mark: has changed from "v1" to "v2", which rolls out the pods`)
	})
	t.Run("twin", func(t *testing.T) {
		t.Parallel()
		report, err := upgrade(t, false)
		expect(t, report, err, "0 of 1 runs have findings",
			"which are not findings:\n  Secret/password .metadata.labels.version: has changed",
			"steps after the upgrade that set neither want nor gone: 3")
	})
}
