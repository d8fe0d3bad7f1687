package informertest

import (
	"cmp"
	"math"
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"k8s.io/kube-openapi/pkg/validation/spec"
)

// candidates returns the values to try in a field, the likeliest mistake first. The schema may refuse any of them.
func candidates(s *spec.Schema) []any {
	values := []any{
		"1d", "1", "x", "", "1s", "9999999h", "1e1.5", "1e-999999999",
		"2026-01-01T00:00:00Z", "2026-01-01t00:00:00z", "2026-01-01T00:00:00.000000Z", "2026-01-01T00:00:00.000000+99:99",
		// One of each common format.
		"2026-01-01", "eA==", "192.0.2.1", "2001:db8::1", "192.0.2.0/24", "00:00:5e:00:53:01", "https://example.com", "a@example.com",
		"f47ac10b-58cc-4372-a567-0e02b2c3d479",
		int64(1), int64(0), int64(-1), 1.5, 1e39, true, false, []any{}, []any{"x"}, map[string]any{}, nil,
	}
	for _, bits := range []int{7, 8, 15, 16, 31, 32} { // just beyond each integer type
		values = append(values, int64(1)<<bits, -int64(1)<<bits-1)
	}
	values = append(values, 1.0000000001) // the validator rounds it when it looks for an integer
	for _, bound := range []*float64{s.Minimum, s.Maximum, s.MultipleOf} {
		if bound != nil && math.Abs(*bound) < math.MaxInt64 { // the bound itself may be excluded
			values = append(values, int64(*bound), int64(*bound)+1, int64(*bound)-1, *bound+0.5)
		}
	}
	if s.MultipleOf != nil {
		values = append(values, int64(*s.MultipleOf)<<32)
	}
	if s.MinLength != nil {
		values = append(values, strings.Repeat("x", int(*s.MinLength)))
	}
	for _, part := range append([]spec.Schema{*s}, slices.Concat(s.AllOf, s.AnyOf, s.OneOf)...) {
		values = append(values, part.Enum...)
		for _, match := range sampleMatches(part.Pattern) {
			values = append(values, match)
		}
	}
	return values
}

// plausibleFirst moves the improbable values to the end, so that none of them hides a plausible one in the same field.
func plausibleFirst(s *spec.Schema, values []any) []any {
	var plausible, improbable []any
	for _, value := range values {
		if whyImprobable(s, value) == "" {
			plausible = append(plausible, value)
		} else {
			improbable = append(improbable, value)
		}
	}
	return append(plausible, improbable...)
}

var (
	oddTime     = regexp.MustCompile(`^\d{4}-\d\d-\d\d(t|T.*(z|[+-](2[4-9]|[3-9]\d):\d\d)$)`)
	oddExponent = regexp.MustCompile(`^[+-]?[\d.]+[eE][+-]?(\d*\.\d*|\d{3,})$`)
	longNumber  = regexp.MustCompile(`(^|[^.\d])\d{6}`)
)

// whyImprobable names what makes it improbable that a person writes a value. It returns "" for any other value, so that one which
// we know nothing about gets a failure of its own.
func whyImprobable(s *spec.Schema, value any) string {
	text, _ := value.(string)
	integer, _ := value.(int64)
	number, _ := value.(float64)
	_, isList := value.([]any)
	switch fraction := math.Abs(number - math.Round(number)); {
	case len(s.Enum) > 0: // the schema itself proposes it
		return ""
	case integer != int64(int32(integer)) || math.Abs(number) > math.MaxInt32:
		return "a number beyond 32 bits"
	case fraction > 0 && fraction < 1e-6:
		return "a number that is almost whole"
	case isList && s.Format != "":
		return "a list in the place of a string"
	case oddTime.MatchString(text):
		return "a time in lower case or in an impossible zone"
	case oddExponent.MatchString(text):
		return "a fractional or huge exponent"
	case longNumber.MatchString(text):
		return "a very long number in a string"
	}
	return ""
}

// sampleMatches returns strings that are likely to match a pattern, the shortest first. Long runs of nines are among them,
// because a pattern that has the syntax right often admits a number that overflows.
func sampleMatches(pattern string) []string {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if pattern == "" || err != nil {
		return nil
	}
	const samples, maxExtra = 240, 24
	random := rand.New(rand.NewPCG(1, 1))
	var found []string
	for i := range samples {
		found = append(found, string(appendMatch(nil, re, random, i%maxExtra)))
	}
	slices.SortFunc(found, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return slices.Compact(found)
}

// appendMatch appends a random match of re, in which a repetition is either as short as it can be, or longer by run.
func appendMatch(text []rune, re *syntax.Regexp, random *rand.Rand, extra int) []rune {
	least, most := 1, 1 // how often re.Sub repeats; -1 is no limit, as in syntax.Regexp
	switch re.Op {
	case syntax.OpLiteral:
		return append(text, re.Rune...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return append(text, 'x')
	case syntax.OpCharClass:
		if len(re.Rune) == 0 {
			return text
		}
		return append(text, randomRune(re.Rune, random))
	case syntax.OpAlternate:
		return appendMatch(text, re.Sub[random.IntN(len(re.Sub))], random, extra)
	case syntax.OpQuest:
		least = 0
	case syntax.OpStar:
		least, most = 0, -1
	case syntax.OpPlus:
		most = -1
	case syntax.OpRepeat:
		least, most = re.Min, re.Max
	}
	const longEnough = 100 // nested repetitions multiply
	wanted := least + extra*random.IntN(2)
	if most >= 0 {
		wanted = min(wanted, most)
	}
	for i := range wanted {
		if i >= least && len(text) >= longEnough {
			break
		}
		for _, sub := range re.Sub {
			text = appendMatch(text, sub, random, extra)
		}
	}
	return text
}

// randomRune picks from a character class, which is pairs of a first and a last rune. It stays within ASCII where it can, and half of
// the time picks the last rune of a range, such as 9.
func randomRune(class []rune, random *rand.Rand) rune {
	pair := 2 * random.IntN(len(class)/2)
	first := class[pair]
	last := max(first, min(class[pair+1], '~'))
	return min(last, first+random.Int32N(2*(last-first)+1))
}
