package compare

import (
	"fmt"
	"strings"
)

// Kind says how a finding was made.
type Kind int

// The kinds of findings.
const (
	// Differs means that a field, or the number of objects with one name, differs from the baseline.
	Differs Kind = iota
	// TooOften means that an object was created, deleted or rolled out more often than in the baseline.
	TooOften
	// ChangedByRestart means that a restart of the controller has changed a random value.
	ChangedByRestart
	// StepBlocked means that the user could not take a step that the baseline runs could take.
	StepBlocked
	// Failed means that something is wrong whatever the baseline shows, such as a violated invariant.
	Failed

	// RolledOutByUpgrade means that an upgrade has changed a field of a pod template.
	RolledOutByUpgrade
	// ChangedByUpgrade means that an upgrade has changed any other field, or created an object.
	ChangedByUpgrade
	// DeletedByUpgrade means that an upgrade has deleted an object.
	DeletedByUpgrade
	// RecreatedByUpgrade means that an upgrade has deleted an object and created it again.
	RecreatedByUpgrade
)

// Finding describes one way in which a run has gone wrong.
type Finding struct {
	Kind Kind
	Field
	// Got and Want hold the values of the field. After an upgrade, Want holds the previous value.
	Got, Want []string
	// Message describes a finding of the kind Failed or StepBlocked. It may contain names and paths,
	// but no values. Detail follows the Message, and may contain values, also from a Secret.
	Message, Detail string
}

// Hidden replaces the data of a Secret in a report.
const Hidden = "<hidden>"

// Describe returns one line for a report. It passes all values through redact, and never the name
// or the path, so that a user can copy those into the ignore list.
func (f Finding) Describe(redact func(string) string) string {
	return f.Field.String() + ": " + f.describeProblem(redact)
}

func (f Finding) describeProblem(redact func(string) string) string {
	got, want := f.describeValues(f.Got, redact), f.describeValues(f.Want, redact)
	switch f.Kind {
	case Failed, StepBlocked:
		return strings.TrimSpace(f.Message + " " + redact(f.Detail))
	case ChangedByRestart:
		return "has changed with the restart"
	case DeletedByUpgrade:
		return "the upgrade has deleted the object"
	case RecreatedByUpgrade:
		return "the upgrade has deleted the object and created it again"
	case RolledOutByUpgrade:
		return describeChange(want, got) + ", which rolls out the pods"
	case ChangedByUpgrade:
		if f.Path == "" {
			return "was created"
		}
		return describeChange(want, got)
	}

	switch {
	case f.Path == "" && len(f.Want) == 0:
		return "exists, but is not expected"
	case f.Path == "" && len(f.Got) == 0:
		return "is missing"
	case f.Path == "":
		return fmt.Sprintf("%d exist, expected %d", len(f.Got), len(f.Want))
	case got == want: // The values differ only in a part that is hidden.
		return "has another value than expected"
	}
	return fmt.Sprintf("got %s, expected %s", got, want)
}

func describeChange(before, after string) string {
	if before == after {
		return "has changed"
	}
	return fmt.Sprintf("has changed from %s to %s", before, after)
}

func (f Finding) describeValues(values []string, redact func(string) string) string {
	isCount := strings.HasPrefix(f.Path, "(")
	switch {
	case len(values) == 0:
		return "none"
	case isCount:
		return Summarize(values, 3)
	case strings.HasPrefix(f.Object, "Secret/") && !isBelow(f.Path, ".metadata.ownerReferences"):
		return Hidden // An annotation can hold the data too.
	}
	var shown []string
	for _, value := range values {
		shown = append(shown, Shorten(redact(value)))
	}
	return Summarize(shown, 3)
}

// Shorten truncates a text to 200 characters.
func Shorten(text string) string {
	const longest = 200
	if runes := []rune(text); len(runes) > longest {
		return string(runes[:longest]) + "…"
	}
	return text
}

// Summarize joins the first n items, and counts the rest.
func Summarize(items []string, n int) string {
	if len(items) <= n {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:n], ", "), len(items)-n)
}
