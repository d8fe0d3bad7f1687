package crdtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// report formats the findings as test failure messages, with the most urgent message first. It
// sorts findings in place.
func report(findings []finding) (failures []string) {
	slices.SortStableFunc(findings, func(a, b finding) int {
		return cmp.Or(
			falseFirst(!a.isPlausible(), !b.isPlausible()),
			falseFirst(a.enclosing.goType != nil, b.enclosing.goType != nil),
			falseFirst(a.unconfirmed, b.unconfirmed),
		)
	})
	for _, group := range groupBy(findings, finding.subject) {
		switch first := group[0]; {
		case first.enclosing.goType != nil:
			failures = append(failures, describeKubernetesType(group))
		case first.isPlausible():
			failures = append(failures, first.String())
		default:
			failures = append(failures, describeImprobable(group))
		}
	}
	if slices.ContainsFunc(findings, func(f finding) bool { return f.fromOtherVersion }) {
		failures = append(failures, "several versions were checked, because the CRD in this file has no conversion webhook. "+
			"If a patch adds a webhook, set APIVersion in the object")
	}
	return failures
}

// subject returns the key by which findings are grouped into failure messages. The key is the
// Kubernetes type that contains the field, if there is such a type. Otherwise it is the reason why
// the value is improbable, or, for a likely value, the path of the field.
func (f finding) subject() string {
	if t := f.enclosing.goType; t != nil {
		return t.PkgPath() + "." + t.Name()
	}
	return cmp.Or(f.whyImprobable, f.field)
}

// String returns the failure message for a single finding.
func (f finding) String() string {
	text := fmt.Sprintf("%s: %s admits %s, which does not decode: %s", f.field, f.kindAndVersion, toJSON(f.value), f.reason)
	if f.unconfirmed {
		text += "\nunconfirmed: a CEL rule might already reject this value. " + f.howToConfirm()
	}
	return text + "\nto reject this value:" + indent(f.fix)
}

// howToConfirm returns instructions for checking whether a CEL rule rejects the undecodable value.
// The instructions ask for two dry runs, first with a valid value and then with the undecodable
// value. A single dry run would prove nothing, because a rule might reject the object for a
// different field.
func (f finding) howToConfirm() string {
	return fmt.Sprintf("To find out, add fields to this object until \"kubectl apply --dry-run=server\" accepts it:\n\t%s\n"+
		"then change only %s in %s to %s. The field is protected only if the API server then rejects the object.",
		toJSON(f.objectWith(f.valid)), toJSON(f.valid), f.field, toJSON(f.value))
}

// describeImprobable returns one failure message for a group of findings whose values are
// improbable for the same reason, for example because they exceed 32 bits.
func describeImprobable(group []finding) string {
	text := "improbable value, " + summarize(group)
	// Unconfirmed findings are sorted last, so group[i:] contains all of them.
	if i := slices.IndexFunc(group, func(f finding) bool { return f.unconfirmed }); i >= 0 {
		text += "\nunconfirmed: a CEL rule might already reject such values in these fields:" +
			indent(knownEntries(fieldsOf(group[i:]))) + "\n" + group[i].howToConfirm()
	}
	for _, alike := range groupBy(group, func(f finding) string { return indent(f.fix) }) {
		text += "\npass these fields to CheckCRD as known:" + indent(knownEntries(fieldsOf(alike))) +
			"\nor reject such values in these fields:" + indent(alike[0].fix)
	}
	return text
}

// describeKubernetesType returns one failure message for all findings inside the same Kubernetes
// type, such as corev1.PodTemplateSpec. The message covers every place where the resource uses the
// type.
func describeKubernetesType(group []finding) string {
	text := summarize(group)
	if group[0].unconfirmed {
		text += "\nunconfirmed: a CEL rule might already reject this value. " + group[0].howToConfirm()
	}
	if group[0].isPlausible() {
		text += "\nyou cannot add markers to this type, but a user is likely to write this value. " +
			"Reject it with a CRD patch or a webhook. If you use a webhook, pass these fields to CheckCRD as known:"
	} else {
		text += "\nyou cannot add markers to this type, and all these values are improbable. Pass these fields to CheckCRD as known:"
	}
	var places []string
	for _, f := range group {
		places = append(places, f.enclosing.knownEntry)
	}
	return text + indent(knownEntries(places))
}

// summarize returns the first line of the failure message for a group of findings. The line gives
// the number of findings and shows the first finding as an example.
func summarize(group []finding) string {
	first := group[0]
	count := "1 field admits"
	if len(group) > 1 {
		count = fmt.Sprint(len(group), " fields admit")
	}
	return fmt.Sprintf("%s: %s a value that does not decode, such as %s in %s of %s",
		first.subject(), count, toJSON(first.value), first.field, first.kindAndVersion)
}

func fieldsOf(findings []finding) (fields []string) {
	for _, f := range findings {
		fields = append(fields, f.field)
	}
	return fields
}

// knownEntries formats field paths as lines of Go string literals, sorted and without duplicates.
// The user can paste the lines into a call of CheckCRD as its known arguments.
func knownEntries(fields []string) (lines []string) {
	const width = 120
	for _, field := range slices.Compact(slices.Sorted(slices.Values(fields))) {
		entry := fmt.Sprintf("%q,", field)
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(entry) < width {
			lines[last] += " " + entry
		} else {
			lines = append(lines, entry)
		}
	}
	return lines
}

func indent(lines []string) string { return "\n\t" + strings.Join(lines, "\n\t") }

// groupBy groups the findings by key. The groups are ordered by their first finding, and the
// findings in each group keep their original order.
func groupBy(findings []finding, key func(finding) string) (groups [][]finding) {
	indexes := map[string]int{}
	for _, f := range findings {
		i, ok := indexes[key(f)]
		if !ok {
			i = len(groups)
			groups = append(groups, nil)
			indexes[key(f)] = i
		}
		groups[i] = append(groups[i], f)
	}
	return groups
}

// falseFirst is a comparison function that sorts false before true.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
