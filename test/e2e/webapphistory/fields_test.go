package webapphistory

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

const (
	restartAnnotation = "kubectl.kubernetes.io/restartedAt"
	livenessProbe     = "livenessProbe: {httpGet: {path: /%s, port: 8080}}"
)

// field is a field of a child that other writers set.
type field struct {
	name      string
	ofService bool // otherwise the field is in the pod template of the Deployment
	// patch is YAML with a %s for the value. It serves as a strategic merge patch and as an apply.
	patch  string
	values []string
	// take removes the field and the defaults that depend on it from c, and returns its value or "".
	take func(c *children) string
}

// addition is a value that another writer has set on purpose, in a field that the spec does not set.
type addition struct {
	value string
	// optional is true if both the writer and an earlier spec have a claim to the field.
	optional bool
}

type additions map[*field]addition

var (
	// declarableFields can be set by the spec too.
	declarableFields = []*field{envField("A"), envField("B"), livenessField, typeField, affinityField, tierField}
	fields           = append([]*field{envField("DEBUG"), imageField, limitField, meshField, restartField}, declarableFields...)
)

func inTemplate(yaml string) string { return "spec: {template: {" + yaml + "}}" }
func inApp(yaml string) string      { return inTemplate("spec: {containers: [{name: app, " + yaml + "}]}") }

func envField(name string) *field {
	return &field{name: "env " + name, patch: inApp("env: [{name: " + name + ", value: %s}]"), values: []string{"one", "two"},
		take: func(c *children) string {
			return takeItem(&c.app().Env, func(v corev1.EnvVar) bool { return v.Name == name }).Value
		}}
}

// imageField is always set by the spec, so it never becomes an addition.
var imageField = &field{name: "image", patch: inApp("image: %q"), values: []string{"web:hotfix"},
	take: func(*children) string { return "" }}

var livenessField = &field{name: "liveness", patch: inApp(livenessProbe), values: []string{"live", "healthz"},
	take: func(c *children) string {
		probe := c.app().LivenessProbe
		if probe == nil {
			return ""
		}
		c.app().LivenessProbe = nil
		return probe.HTTPGet.Path[1:]
	}}

var limitField = &field{name: "memory limit", patch: inApp("resources: {limits: {memory: %s}}"), values: []string{"1Gi", "2Gi"},
	take: func(c *children) string {
		limit, found := c.app().Resources.Limits[corev1.ResourceMemory]
		delete(c.app().Resources.Limits, corev1.ResourceMemory)
		return when(found, limit.String())
	}}

var meshField = &field{name: "mesh container", values: []string{"mesh:1"},
	patch: inTemplate(fmt.Sprintf("spec: {containers: [{name: mesh, image: %%q, ports: [{name: mesh, containerPort: %d}]}]}", meshPort)),
	take: func(c *children) string {
		return takeItem(&c.Deployment.Spec.Template.Spec.Containers, func(c corev1.Container) bool { return c.Name == "mesh" }).Image
	}}

// restartField is what kubectl rollout restart sets.
var restartField = &field{name: "restartedAt", patch: inTemplate("metadata: {annotations: {" + restartAnnotation + ": %q}}"),
	values: []string{"2025-01-01T00:00:00Z", "2025-02-01T00:00:00Z", "2025-03-01T00:00:00Z"},
	take:   func(c *children) string { return takeKey(c.Deployment.Spec.Template.Annotations, restartAnnotation) }}

var typeField = &field{name: "type", ofService: true, patch: "spec: {type: %s}", values: []string{"LoadBalancer"},
	take: func(c *children) string {
		s := &c.Service.Spec
		value := s.Type
		s.Type, s.ExternalTrafficPolicy, s.AllocateLoadBalancerNodePorts = corev1.ServiceTypeClusterIP, "", nil
		return when(value != s.Type, string(value))
	}}

var affinityField = &field{name: "sessionAffinity", ofService: true, patch: "spec: {sessionAffinity: %s}", values: []string{"ClientIP"},
	take: func(c *children) string {
		s := &c.Service.Spec
		value := s.SessionAffinity
		s.SessionAffinity, s.SessionAffinityConfig = corev1.ServiceAffinityNone, nil
		return when(value != s.SessionAffinity, string(value))
	}}

var tierField = &field{name: "Service annotation", ofService: true, patch: "metadata: {annotations: {example.com/tier: %s}}",
	values: []string{"gold", "silver"},
	take:   func(c *children) string { return takeKey(c.Service.Annotations, "example.com/tier") }}

func takeKey(values map[string]string, key string) string {
	defer delete(values, key)
	return values[key]
}

func takeItem[T any](items *[]T, matches func(T) bool) (item T) {
	if i := slices.IndexFunc(*items, matches); i >= 0 {
		item = (*items)[i]
		*items = slices.Delete(*items, i, i+1)
	}
	return item
}
