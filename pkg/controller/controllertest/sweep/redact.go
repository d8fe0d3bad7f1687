package sweep

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const hidden = "<hidden>"

// redactor returns a function that hides the data of Secrets, wherever the controller has copied or logged it.
func (r *run) redactor() func(string) string {
	const shortest = 4 // hiding each "1" would make the text unreadable
	texts := r.secretTexts()
	if r.reference != nil {
		texts = append(texts, r.reference.secrets...)
	}
	slices.SortFunc(texts, func(a, b string) int { return len(b) - len(a) }) // one may be a prefix of another
	var replacements []string
	for _, text := range texts {
		if len(text) >= shortest {
			replacements = append(replacements, text, hidden)
		}
	}
	return strings.NewReplacer(replacements...).Replace
}

// secretTexts returns the forms in which the data of Secrets can turn up: encoded, or line by line as it is, quoted or normalized.
func (r *run) secretTexts() (texts []string) {
	normalize := newNormalizer(r.namespace, r.recorder.history().latest())
	for _, secret := range slices.Concat(r.sharedSecrets, r.recorder.secrets()) {
		data, _, _ := unstructured.NestedStringMap(secret.Object, "data") // nil if it has none
		for _, encoded := range data {
			texts = append(texts, encoded)
			decoded, _ := base64.StdEncoding.DecodeString(encoded) // the API server has validated it
			for line := range strings.Lines(string(decoded)) {
				line = strings.TrimSpace(line)
				quoted := strconv.Quote(line)
				texts = append(texts, line, quoted[1:len(quoted)-1], normalize(line))
			}
		}
	}
	return texts
}
