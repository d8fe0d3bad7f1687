package sweep

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// field is a field of an object, such as ".spec.replicas" of "Deployment/web". Without a path it is the object itself.
type field struct{ object, path string }

func (f field) String() string { return strings.TrimSpace(f.object + " " + f.path) }

// state has the objects of a run in a form that other runs can have too. Objects with generated names share their fields, so each
// has a sorted list of values. An object itself has one empty value for each that exists.
type state map[field][]string

// rolloutPath is a field that state adds to each workload. The template itself may show a rollout only in a time or a hash.
const rolloutPath = ".spec.template in this step"

var (
	times  = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-][\d:]+)?|\b[12]\d{9}\b`)
	uids   = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	hashes = regexp.MustCompile(`\b[0-9a-f]{8,}\b`)
)

// nameOf returns a name that is the same in all runs: Kind/name, or Kind/namespace/name outside the namespace of the run.
func nameOf(o *unstructured.Unstructured, namespace string) string {
	name := baseName(o, namespace)
	if o.GetNamespace() != "" && o.GetNamespace() != namespace {
		name = strings.ReplaceAll(o.GetNamespace(), namespace, "$NAMESPACE") + "/" + name
	}
	return o.GetKind() + "/" + name
}

// baseName has a * for each part of a name that may differ between runs.
func baseName(o *unstructured.Unstructured, namespace string) string {
	const lengthOfSuffix = 5 // that the API server generates
	name := cmp.Or(o.GetName(), "*")
	if prefix := o.GetGenerateName(); prefix != "" && len(name) == len(prefix)+lengthOfSuffix {
		name = prefix + "*"
	}
	name = strings.ReplaceAll(name, namespace, "$NAMESPACE")
	return hashes.ReplaceAllString(uids.ReplaceAllString(name, "*"), "*")
}

// newNormalizer returns a function that replaces what is bound to differ between runs: the namespace, times, UIDs, and the generated
// names of objects.
func newNormalizer(namespace string, objects Objects) func(string) string {
	var replacements []string
	for _, o := range objects {
		replacements = append(replacements, string(o.GetUID()), "<UID of "+nameOf(o, namespace)+">")
		if name := baseName(o, namespace); name != o.GetName() {
			replacements = append(replacements, o.GetName(), name)
		}
	}
	replacer := strings.NewReplacer(append(replacements, namespace, "$NAMESPACE")...)
	return func(text string) string {
		return times.ReplaceAllString(uids.ReplaceAllString(replacer.Replace(text), "<UID>"), "<time>")
	}
}

// newState returns the state of objects. previous are those before the step. The status of an object counts only if it is in
// withStatus, because otherwise it is the work of another controller.
func newState(namespace string, objects, previous Objects, withStatus map[string]bool) state {
	normalize := newNormalizer(namespace, objects)
	s := state{}
	for _, o := range objects {
		name := nameOf(o, namespace)
		add := func(path, value string) { s[field{name, path}] = append(s[field{name, path}], value) }
		add("", "")
		if podTemplate(o) != nil {
			add(rolloutPath, rolloutSince(previous, o))
		}
		walk("", o.Object, func(path string, value any) {
			switch {
			case strings.HasPrefix(path, ".status") && !withStatus[name]:
			case strings.HasSuffix(path, ".observedGeneration") && value == o.GetGeneration():
				add(normalize(path), "<current>")
			case strings.HasSuffix(path, ".observedGeneration"):
				add(normalize(path), "<outdated>")
			default:
				add(normalize(path), normalize(fmt.Sprint(value)))
			}
		})
	}
	for _, values := range s {
		slices.Sort(values)
	}
	return s
}

func podTemplate(o *unstructured.Unstructured) any {
	template, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "template") // nil unless it is a workload
	return template
}

func rolloutSince(previous Objects, o *unstructured.Unstructured) string {
	for _, earlier := range previous {
		if earlier.GetUID() == o.GetUID() && !reflect.DeepEqual(podTemplate(earlier), podTemplate(o)) {
			return "rolled out"
		}
	}
	return "not rolled out"
}

var bookkeeping = regexp.MustCompile(`^\.metadata\.(uid|managedFields|generation|creationTimestamp|selfLink)$|\.resourceVersion$`)

// walk visits each scalar below value, apart from the API server's bookkeeping.
func walk(path string, value any, visit func(path string, value any)) {
	if bookkeeping.MatchString(path) {
		return
	}
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for name, child := range value {
			walk(path+"."+name, child, visit)
		}
	case []any:
		for i, item := range value {
			walk(path+"["+itemKey(path, i, item)+"]", item, visit)
		}
	default:
		visit(path, value)
	}
}

// itemKey names an item of a list by its content where the order has no meaning, and otherwise by its index.
func itemKey(path string, index int, item any) string {
	fields, _ := item.(map[string]any)
	switch {
	case path == ".metadata.finalizers":
		return fmt.Sprint(item)
	case strings.HasSuffix(path, ".conditions") && fields["type"] != nil:
		return fmt.Sprint(fields["type"])
	case fields["name"] != nil && !strings.HasSuffix(path, ".initContainers"):
		return fmt.Sprint(fields["name"])
	}
	return strconv.Itoa(index)
}

// changedFields returns the paths in which two versions of an object differ, in order.
func changedFields(before, after *unstructured.Unstructured) (paths []string) {
	flatten := func(o *unstructured.Unstructured) state {
		s := state{}
		walk("", o.Object, func(path string, value any) { s[field{path: path}] = append(s[field{path: path}], fmt.Sprint(value)) })
		return s
	}
	for _, f := range differingFields(flatten(before), flatten(after)) {
		paths = append(paths, f.path)
	}
	return paths
}

// differingFields returns the fields in which two states differ, in order. If they differ in an object itself, it leaves out the
// fields of that.
func differingFields(a, b state) (fields []field) {
	all := maps.Clone(a)
	maps.Copy(all, b)
	for f := range all {
		object := field{object: f.object}
		if !slices.Equal(a[f], b[f]) && (f == object || slices.Equal(a[object], b[object])) {
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, func(a, b field) int { return cmp.Compare(a.String(), b.String()) })
	return fields
}

// ignoreList is Scenario.Ignore.
type ignoreList []*regexp.Regexp

func newIgnoreList(patterns []string) (list ignoreList, _ error) {
	for _, pattern := range patterns {
		expression := strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, `\S*`)
		switch object, _, _ := strings.Cut(pattern, " "); {
		case strings.HasPrefix(pattern, "."):
			expression = `\S+ ` + expression + `($|[ .\[])`
		case !strings.Contains(object, "/"):
			return nil, fmt.Errorf("ignore has %q: want Kind/name, .path or both, as in \"Foo/* .status.attempts\"", pattern)
		case object == pattern:
			expression += `($| )`
		default:
			expression += `($|[ .\[])`
		}
		list = append(list, regexp.MustCompile("^"+expression))
	}
	return list, nil
}

func (l ignoreList) has(f field) bool {
	return slices.ContainsFunc(l, func(pattern *regexp.Regexp) bool { return pattern.MatchString(f.String()) })
}

// hasChange reports whether a change of these fields of an object is ignored. Without any, it is one of the object itself.
func (l ignoreList) hasChange(object string, paths []string) bool {
	if len(paths) == 0 {
		return l.has(field{object: object})
	}
	return !slices.ContainsFunc(paths, func(path string) bool { return !l.has(field{object, path}) })
}
