package sweep

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// newRedactor returns a function that hides the given texts. The report calls it for values, for
// messages and for the log, and never for the name of an object or the path of a field.
func newRedactor(texts []string) func(string) string {
	const shortest = 4 // Hiding each "1" would make the report unreadable.
	texts = slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return len(text) < shortest })
	slices.SortFunc(texts, func(a, b string) int { return len(b) - len(a) }) // One text may be a prefix of another.
	var replacements []string
	for _, text := range texts {
		replacements = append(replacements, text, compare.Hidden)
	}
	return strings.NewReplacer(replacements...).Replace
}

// secretTexts returns the forms in which the data of Secrets can appear elsewhere: encoded in base64,
// and line by line as it is, normalized, or quoted.
func secretTexts(secrets Objects, n *compare.Normalizer) (texts []string) {
	for _, secret := range secrets {
		data, _, _ := unstructured.NestedStringMap(secret.Object, "data") // A Secret may have no data.
		for _, encoded := range data {
			texts = append(texts, encoded)
			decoded, _ := base64.StdEncoding.DecodeString(encoded) // The API server has validated it.
			for line := range strings.Lines(string(decoded)) {
				line = strings.TrimSpace(line)
				for _, form := range []string{line, n.Text(line)} {
					quoted := strconv.Quote(form)
					texts = append(texts, form, quoted[1:len(quoted)-1])
				}
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(texts)))
}
