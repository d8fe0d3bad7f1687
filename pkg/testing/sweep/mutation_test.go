package sweep_test

// The mutation test derives variants from a correct controller, each of which gets one field wrong.

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// children holds the objects that the correct controller writes.
const children = `
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {tier: front}
  annotations:
    limits: '{"burst": 10, "hosts": ["a", "b"], "ns": "$NAMESPACE"}'
    session: '{"id": "$RANDOM", "ttl": 60}'
    tenant: 11111111-2222-3333-4444-555555555555
    notAfter: "2036-01-01T00:00:00Z"
    checksum: sha256(url=$NAMESPACE)
    note: ""
spec:
  replicas: 0
  minReadySeconds: 5
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      automountServiceAccountToken: false
      initContainers: [{name: migrate, image: m}, {name: warm, image: w}]
      containers:
      - name: app
        image: web@sha256:0123456789abcdef
        args: [--listen, --verbose]
        env: [{name: HOST, value: db.$NAMESPACE}, {name: URL, value: $(HOST)/shop}]
        resources: {limits: {memory: 1Gi}}
        securityContext: {runAsUser: 1000000001}
        volumeMounts: [{name: data, mountPath: /a, subPath: one}, {name: data, mountPath: /b, subPath: two}]
      volumes: [{name: data, emptyDir: {}}]
      tolerations: [{operator: Exists}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: http, port: 80, targetPort: 8080}, {name: admin, port: 81, targetPort: admin}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data:
  bytes: "1073741824"
  deadline: "1893456000"
  enabled: "true"
  app.yaml: "level: info\nnamespace: $NAMESPACE\n"
  encoded: base64(plain)
  encodedURL: base64(cache.$NAMESPACE)
  worker-$RANDOM: idle
binaryData: {blob: base64(blob of $NAMESPACE)}
---
apiVersion: v1
kind: Secret
metadata: {name: credentials}
data:
  user: base64(admin)
  url: base64(postgres://db.$NAMESPACE:5432/shop)
  password: base64(secret $RANDOM)
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  egress: [{to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: dns}}}]}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec:
  maxUnavailable: 1
  selector: {}
`

// mutation replaces the text from with the text to in the children manifest.
type mutation struct {
	from, to string
	field    string // A prefix of the field that the mutation changes.
	isRandom bool   // The field varies between the baseline runs, so it has to be listed as not compared.
}

const (
	pod       = "Deployment/web .spec.template.spec"
	container = pod + ".containers[app]"
)

var mutations = map[string]mutation{
	"a small number":             {"minReadySeconds: 5", "minReadySeconds: 6", "Deployment/web .spec.minReadySeconds", false},
	"a zero":                     {"replicas: 0", "replicas: 1", "Deployment/web .spec.replicas", false},
	"a number of ten digits":     {"1000000001", "1000000002", container + ".securityContext.runAsUser", false},
	"ten digits in a string":     {"1073741824", "2147483648", "ConfigMap/settings .data.bytes", false},
	"a Unix time in the future":  {"1893456000", "1893456001", "ConfigMap/settings .data.deadline", false},
	"a date in the future":       {"2036-01-01", "2037-01-01", "Deployment/web .metadata.annotations.notAfter", false},
	"a quantity":                 {"memory: 1Gi", "memory: 2Gi", container + ".resources.limits.memory", false},
	"a port":                     {"targetPort: 8080", "targetPort: 18080", "Service/web .spec.ports[http].targetPort", false},
	"a number becomes a string":  {"maxUnavailable: 1", "maxUnavailable: 1%", "PodDisruptionBudget/web .spec.maxUnavailable", false},
	"a string becomes a number":  {"targetPort: admin", "targetPort: 81", "Service/web .spec.ports[admin].targetPort", false},
	"false becomes true":         {"Token: false", "Token: true", pod + ".automount", false},
	"false is absent":            {"      automountServiceAccountToken: false\n", "", pod + ".automount", false},
	"true becomes false":         {"Addresses: true", "Addresses: false", "Service/web .spec.publishNotReadyAddresses", false},
	"a boolean in a string":      {`enabled: "true"`, `enabled: "True"`, "ConfigMap/settings .data.enabled", false},
	"a label":                    {"tier: front", "tier: back", "Deployment/web .metadata.labels.tier", false},
	"a label is empty":           {"tier: front", `tier: ""`, "Deployment/web .metadata.labels.tier", false},
	"one more label":             {"tier: front", "tier: front, more: x", "Deployment/web .metadata.labels.more", false},
	"an empty string is absent":  {"    note: \"\"\n", "", "Deployment/web .metadata.annotations.note", false},
	"a UUID":                     {"555555555555", "666666666666", "Deployment/web .metadata.annotations.tenant", false},
	"a digest":                   {"0123456789abcdef", "fedcba9876543210", container + ".image", false},
	"a value with the namespace": {"value: db.$NAMESPACE", "value: db2.$NAMESPACE", container + ".env[HOST].value", false},
	"the wrong namespace":        {"value: db.$NAMESPACE", "value: db.default", container + ".env[HOST].value", false},

	"an empty rule":               {"  egress:", "  ingress: [{}]\n  egress:", "NetworkPolicy/web .spec.ingress", false},
	"an empty selector is absent": {"  selector: {}\n", "", "PodDisruptionBudget/web .spec.selector", false},
	"an empty map in a list":      {"namespaceSelector: {}, ", "", "NetworkPolicy/web .spec.egress[0].to[0].namespaceSelector", false},
	"a selector becomes empty":    {"{matchLabels: {k8s-app: dns}}", "{}", "NetworkPolicy/web .spec.egress[0].to[0].podSelector", false},
	"an empty map gets a field":   {"emptyDir: {}", "emptyDir: {medium: Memory}", pod + ".volumes[data]", false},
	"a list is absent":            {"      tolerations: [{operator: Exists}]\n", "", pod + ".tolerations", false},
	"an item is missing":          {"[Ingress, Egress]", "[Ingress]", "NetworkPolicy/web .spec.policyTypes", false},
	"an item is repeated":         {"--listen, --verbose", "--listen, --verbose, --verbose", container + ".args[2]", false},

	"the order of arguments": {"--listen, --verbose", "--verbose, --listen", container + ".args", false},
	"the order of variables": {
		"{name: HOST, value: db.$NAMESPACE}, {name: URL, value: $(HOST)/shop}",
		"{name: URL, value: $(HOST)/shop}, {name: HOST, value: db.$NAMESPACE}", container + ".env(order)", false,
	},
	"the order of init containers": {
		"{name: migrate, image: m}, {name: warm, image: w}", "{name: warm, image: w}, {name: migrate, image: m}",
		pod + ".initContainers(order)", false,
	},
	"two mounts of one volume are swapped": {
		"/a, subPath: one}, {name: data, mountPath: /b, subPath: two", "/a, subPath: two}, {name: data, mountPath: /b, subPath: one",
		container + ".volumeMounts", false,
	},

	"a Secret":                       {"base64(admin)", "base64(root)", "Secret/credentials .data.user", false},
	"a Secret with the namespace":    {":5432/shop", ":5433/shop", "Secret/credentials .data.url", false},
	"a Secret is empty":              {"base64(admin)", `""`, "Secret/credentials .data.user", false},
	"a random password is absent":    {"  password: base64(secret $RANDOM)\n", "", "Secret/credentials .data.password", false},
	"binary data with the namespace": {"blob of", "lump of", "ConfigMap/settings .binaryData.blob", false},
	"base64 in a ConfigMap":          {"base64(plain)", "base64(other)", "ConfigMap/settings .data.encoded", false},
	"a number in embedded JSON":      {`"burst": 10`, `"burst": 11`, "Deployment/web .metadata.annotations.limits", false},
	"an order in embedded JSON":      {`["a", "b"]`, `["b", "a"]`, "Deployment/web .metadata.annotations.limits", false},
	"a line in embedded YAML":        {"level: info", "level: debug", "ConfigMap/settings .data.app.yaml", false},

	"a random password":                      {"secret $RANDOM", "secret", "Secret/credentials .data.password", true},
	"embedded JSON with a random part":       {`"ttl": 60`, `"ttl": 61`, "Deployment/web .metadata.annotations.session", true},
	"a hash of the namespace":                {"sha256(url=", "sha256(uri=", "Deployment/web .metadata.annotations.checksum", true},
	"base64 of the namespace in a ConfigMap": {"base64(cache.", "base64(store.", "ConfigMap/settings .data.encodedURL", true},
	"the value of a random key":              {"$RANDOM: idle", "$RANDOM: busy", "ConfigMap/settings .data.*", true},
}

var functionCall = regexp.MustCompile(`(base64|sha256)\(([^)]*)\)`)

// render returns the children for one run, after a mutation. random has to be new for each run.
func (m mutation) render(namespace, random string) (objects []*unstructured.Unstructured, _ error) {
	if m.from != "" && strings.Count(children, m.from) != 1 {
		return nil, fmt.Errorf("got %q %d times in the children, want it once", m.from, strings.Count(children, m.from))
	}
	text := strings.NewReplacer("$NAMESPACE", namespace, "$RANDOM", random).Replace(strings.Replace(children, m.from, m.to, 1))
	text = functionCall.ReplaceAllStringFunc(text, func(call string) string {
		parts := functionCall.FindStringSubmatch(call)
		if parts[1] == "sha256" {
			return fmt.Sprintf("x%x", sha256.Sum256([]byte(parts[2])))
		}
		return base64.StdEncoding.EncodeToString([]byte(parts[2]))
	})
	for document := range strings.SplitSeq(text, "\n---\n") {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(document), o); err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// TestMutantsOnAControlPlane tests the same mutations in real sweeps.
func TestEachMutationIsFoundOrListed(t *testing.T) {
	stateOf := func(m mutation) compare.FieldValues {
		namespace := "sweep-" + strings.ToLower(rand.Text()[:7])
		objects, err := m.render(namespace, rand.Text())
		if err != nil {
			t.Fatal(err)
		}
		normalizer := compare.NewNormalizer(namespace, time.Now(), "")
		for _, o := range objects {
			o.SetUID(uuid.NewUUID())
			normalizer.AddObject(o)
		}
		return compare.NewFieldValues(compare.Snapshot{Objects: objects}, normalizer, nil)
	}
	var runs [][]compare.Observation
	for range 3 {
		runs = append(runs, []compare.Observation{{State: stateOf(mutation{})}})
	}
	baseline, err := compare.NewBaseline(runs, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := baseline.CompareState(0, stateOf(mutation{})); len(got) > 0 {
		t.Errorf("the correct controller: got the findings %v, want none", got)
	}

	var wantNotCompared, gotNotCompared []string
	for name, m := range mutations {
		findings := baseline.CompareState(0, stateOf(m))
		isElsewhere := func(f compare.Finding) bool { return !strings.HasPrefix(f.Field.String(), m.field) }
		if m.isRandom {
			wantNotCompared = append(wantNotCompared, m.field)
		} else if len(findings) == 0 || slices.ContainsFunc(findings, isElsewhere) {
			t.Errorf("%s: got the findings %v, want only findings in %s", name, findings, m.field)
		}
	}
	for _, f := range baseline.NotCompared() {
		gotNotCompared = append(gotNotCompared, f.String())
	}
	if slices.Sort(wantNotCompared); !slices.Equal(gotNotCompared, wantNotCompared) {
		t.Errorf("got %q as not compared, want %q", gotNotCompared, wantNotCompared)
	}
}
