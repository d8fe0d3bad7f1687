package conversion

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// AnnotationPrefix is followed by the name of a version, in the annotation that lists its moves.
const AnnotationPrefix = "moves.steadwatch.tejo.dev/"

// Configure checks that every object of a CustomResourceDefinition can be converted to each version
// and back without a change. The error names each field that is lost, collides with another field,
// or differs in its type, its default or its validation. It also names each JSONPath, such as the
// path of a printer column, that has not followed a move. If the CRD declares moves, Configure sets
// its spec.conversion to a webhook at port 443 of the given Service, without a caBundle.
func Configure(crd *unstructured.Unstructured, service types.NamespacedName) error {
	moves, err := checkedMoves(crd)
	if err != nil {
		return fmt.Errorf("the versions of %s do not convert:\n%w", crd.GetName(), err)
	}
	if len(moves) == 0 {
		return nil
	}
	path, err := moves.webhookPath()
	if err != nil {
		return fmt.Errorf("%s: %w", crd.GetName(), err)
	}
	return unstructured.SetNestedMap(crd.Object, map[string]any{
		"strategy": "Webhook",
		"webhook": map[string]any{
			"conversionReviewVersions": []any{"v1"},
			"clientConfig": map[string]any{
				"service": map[string]any{"namespace": service.Namespace, "name": service.Name, "port": int64(443), "path": path},
			},
		},
	}, "spec", "conversion")
}

// checkedMoves returns the moves of a CRD, after it has compared each version with the original.
func checkedMoves(crd *unstructured.Unstructured) (versionMoves, error) {
	versions, schemas := versionsOf(crd), schemasOf(crd)
	moves, err := declaredMoves(crd.GetAnnotations(), schemas)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(schemas))
	original := slices.IndexFunc(names, func(name string) bool { return moves[name] == nil })
	if original < 0 {
		return nil, errors.New("every version has moves: keep the version from which they start, even if it is not served")
	}
	var errs []error
	for _, name := range names {
		pair := versionPair{original: names[original], version: name, moves: moves[name]}
		errs = append(errs, pair.check(schemas[pair.original], schemas[name]))
		if moves[name] != nil {
			errs = append(errs, checkJSONPaths(versions[name], parseSchema(schemas[name], "")))
		}
	}
	return moves, errors.Join(errs...)
}

// versionsOf returns the entries of a CRD's spec.versions, by name.
func versionsOf(crd *unstructured.Unstructured) map[string]map[string]any {
	versions := map[string]map[string]any{}
	items, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	for _, item := range items {
		version, _ := item.(map[string]any)
		name, _ := version["name"].(string)
		versions[name] = version
	}
	return versions
}

// schemasOf returns the OpenAPI schema of each version of a CRD.
func schemasOf(crd *unstructured.Unstructured) map[string]map[string]any {
	schemas := map[string]map[string]any{}
	for name, version := range versionsOf(crd) {
		schemas[name], _, _ = unstructured.NestedMap(version, "schema", "openAPIV3Schema")
	}
	return schemas
}

func declaredMoves(annotations map[string]string, schemas map[string]map[string]any) (versionMoves, error) {
	moves := versionMoves{}
	for key, list := range annotations {
		version, declaresMoves := strings.CutPrefix(key, AnnotationPrefix)
		if !declaresMoves {
			continue
		}
		if schemas[version] == nil {
			return nil, fmt.Errorf("the annotation %s names a version that does not exist", key)
		}
		for text := range strings.SplitSeq(list, ",") {
			m, err := parseMove(text)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", version, err)
			}
			moves[version] = append(moves[version], m)
		}
	}
	return moves, nil
}

// IsConfigured reports whether object is a CRD that [Configure] has pointed at a Service.
func IsConfigured(object *unstructured.Unstructured) bool {
	return object.GetKind() == "CustomResourceDefinition" && strings.HasPrefix(servicePath(object), pathPrefix)
}

// Redirect points a CRD for which [IsConfigured] is true at another server with [Handle], such as
// https://127.0.0.1:8443. caBundle holds that server's CA in PEM format. Use Redirect for a test
// cluster, whose API server cannot reach a Service.
func Redirect(crd *unstructured.Unstructured, url string, caBundle []byte) error {
	config := map[string]any{"url": url + servicePath(crd), "caBundle": base64.StdEncoding.EncodeToString(caBundle)}
	return unstructured.SetNestedMap(crd.Object, config, "spec", "conversion", "webhook", "clientConfig")
}

func servicePath(crd *unstructured.Unstructured) string {
	path, _, _ := unstructured.NestedString(crd.Object, "spec", "conversion", "webhook", "clientConfig", "service", "path")
	return path
}
