package conversion_test

import (
	"fmt"
	"log"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/steadwatch/steadwatch/pkg/conversion"
)

// This CRD renames two fields, but declares only one move.
func ExampleConfigure() {
	var crd unstructured.Unstructured
	if err := yaml.Unmarshal([]byte(`
metadata:
  name: sites.example.com
  annotations:
    moves.steadwatch.tejo.dev/v2: spec.img:spec.image
spec:
  versions:
  - name: v1
    schema: {openAPIV3Schema: {properties: {spec: {properties: {img: {type: string}, num: {type: integer}}}}}}
  - name: v2
    schema: {openAPIV3Schema: {properties: {spec: {properties: {image: {type: string}, port: {type: integer}}}}}}
`), &crd.Object); err != nil {
		log.Fatal(err)
	}

	fmt.Println(conversion.Configure(&crd, types.NamespacedName{Namespace: "shop-system", Name: "shop-conversion"}))
	// Output:
	// the versions of sites.example.com do not convert:
	// spec.num of v1 is lost in v2: add the field there, or declare a move
	// spec.port of v2 is lost in v1: add the field there, or declare a move
}
