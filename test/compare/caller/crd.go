package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/steadwatch/steadwatch/pkg/testing/crdtest"
)

// Tree is a custom resource whose Go type fits a schema of any size.
type Tree struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec node `json:"spec"`
}

// DeepCopyObject is only needed to implement runtime.Object.
func (*Tree) DeepCopyObject() runtime.Object { panic("CheckCRD does not copy its argument") }

type node struct {
	Name   string            `json:"name,omitempty"`
	Count  uint8             `json:"count,omitempty"`
	Every  *metav1.Duration  `json:"every,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	Left   *node             `json:"left,omitempty"`
	Right  *node             `json:"right,omitempty"`
	Items  []node            `json:"items,omitempty"`
}

type schema = apiextensions.JSONSchemaProps

// randomSchema returns the schema of a random tree with the given number of nodes. Each node has
// four fields of its own, of which up to two admit values that the Go type cannot decode.
func randomSchema(random *rand.Rand, nodes int) schema {
	s := schema{Type: "object", Properties: map[string]schema{
		"name":   {Type: "string", MaxLength: new(1 + random.Int64N(100))},
		"count":  {Type: "integer", Minimum: new(0.0), Maximum: new(float64(random.IntN(300)))},
		"every":  {Type: "string", Pattern: []string{"", "^[0-9]{1,4}[smh]$"}[random.IntN(2)]},
		"labels": {Type: "object", AdditionalProperties: &apiextensions.JSONSchemaPropsOrBool{Schema: &schema{Type: "string"}}},
	}}
	below := map[string]int{}
	for range nodes - 1 {
		below[[]string{"left", "right", "items"}[random.IntN(3)]]++
	}
	for _, field := range []string{"left", "right"} {
		if below[field] > 0 {
			s.Properties[field] = randomSchema(random, below[field])
		}
	}
	if below["items"] > 0 {
		s.Properties["items"] = schema{
			Type: "array", Items: &apiextensions.JSONSchemaPropsOrArray{Schema: new(randomSchema(random, below["items"]))},
		}
	}
	return s
}

// callCheckCRD measures CheckCRD on a CRD with size nested objects.
func callCheckCRD(random *rand.Rand, size, rounds int) {
	root := must(json.Marshal(schema{Type: "object", Properties: map[string]schema{"spec": randomSchema(random, size)}}))
	file := must(os.CreateTemp("", "crd-*.json"))
	defer os.Remove(file.Name())
	must(fmt.Fprintf(file, `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": {"name": "trees.example.com"},
		"spec": {"group": "example.com", "scope": "Namespaced", "names": {"kind": "Tree", "plural": "trees"},
		"versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": %s}}]}}`, root))
	check(file.Close())
	for range rounds {
		var t failureLog
		measure("`CheckCRD`", max(400/size, 1), func(int) { crdtest.CheckCRD(&t, file.Name(), &Tree{}) })
		if !strings.Contains(t.text.String(), "does not decode") {
			log.Panicf("CheckCRD has not found the mismatches: %s", t.text.String())
		}
	}
}

// failureLog is a testing.TB that collects the failures.
type failureLog struct {
	testing.TB
	text strings.Builder
}

func (*failureLog) Helper()                             {}
func (l *failureLog) Errorf(format string, args ...any) { fmt.Fprintf(&l.text, format, args...) }
