package sweep

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// newRedactor returns a function that replaces each of the given texts with "<hidden>". Texts
// shorter than 4 bytes are not replaced. The report redacts values, messages and the log, but never
// object names or field paths.
func newRedactor(texts []string) func(string) string {
	const shortest = 4 // Hiding each "1" would make the report unreadable.
	texts = slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return len(text) < shortest })
	// Replace longer texts first, because one text can be a prefix of another.
	slices.SortFunc(texts, func(a, b string) int { return len(b) - len(a) })
	var replacements []string
	for _, text := range texts {
		replacements = append(replacements, text, compare.Hidden)
	}
	return strings.NewReplacer(replacements...).Replace
}

// secretTexts returns the strings to redact so that a report does not leak the data of the given
// Secrets. It returns each value in base64, and the printed forms and the digests of the decoded
// value.
func secretTexts(secrets Objects, n *compare.Normalizer) (texts []string) {
	for _, secret := range secrets {
		data, _, _ := unstructured.NestedStringMap(secret.Object, "data") // data is optional
		for _, encoded := range data {
			texts = append(texts, encoded)
			decoded, _ := base64.StdEncoding.DecodeString(encoded) // validated by the API server
			texts = append(texts, printedForms(string(decoded), n)...)
			texts = append(texts, compare.Digests(decoded)...)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(texts)))
}

var (
	// localAddress matches a loopback address or a port of the run, after normalization.
	localAddress = regexp.MustCompile(`^(\w+://)?(127\.[\d.]+|localhost|\[::1\])(:(\d+|\$PORT\d*))?/?$|^::1$|^\$PORT\d*$`)
	// nameField matches the fields of a step's object that hold a name.
	nameField = regexp.MustCompile(`(?i)(name|database|user)$`)
)

// withoutNames removes the texts that a reader needs and that are no secret, even if a Secret holds
// them: loopback addresses, and texts that consist of the names in the steps.
func withoutNames(texts []string, steps []parsedStep, n *compare.Normalizer) []string {
	names := []string{"$NAMESPACE"}
	for _, step := range steps {
		for _, o := range step.objects {
			names = append(names, n.Text(o.GetName()))
			spec, _ := o.Object["spec"].(map[string]any)
			for field, value := range spec {
				if name, isText := value.(string); isText && nameField.MatchString(field) {
					names = append(names, n.Text(name))
				}
			}
		}
	}
	for i, name := range names {
		names[i] = regexp.QuoteMeta(name)
	}
	name := "(" + strings.Join(names, "|") + ")"
	onlyNames := regexp.MustCompile("^" + name + "([-_./]" + name + ")*$")
	return slices.DeleteFunc(texts, func(text string) bool {
		return onlyNames.MatchString(n.Text(text)) || localAddress.MatchString(n.Text(text))
	})
}

// printedForms returns each line of value, both unchanged and normalized by n, each with and
// without escaping.
func printedForms(value string, n *compare.Normalizer) (texts []string) {
	for line := range strings.Lines(value) {
		line = strings.TrimSpace(line)
		for _, form := range []string{line, n.Text(line)} {
			quoted := strconv.Quote(form)
			texts = append(texts, form, quoted[1:len(quoted)-1])
		}
	}
	return texts
}
