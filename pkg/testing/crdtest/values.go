package crdtest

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

// candidates returns the values to try in a field with schema s, starting with the most likely
// mistake. The values are not validated, so the schema might reject some of them.
func candidates(s *spec.Schema) []any {
	values := []any{
		"1d", "1", "x", "", "1s", "9999999h", "1e1.5", "1e-999999999",
		"2026-01-01T00:00:00Z", "2026-01-01t00:00:00z", "2026-01-01T00:00:00.000000Z", "2026-01-01T00:00:00.000000+99:99",
		// One example of each common string format.
		"2026-01-01", "eA==", "192.0.2.1", "2001:db8::1", "192.0.2.0/24", "00:00:5e:00:53:01", "https://example.com", "a@example.com",
		"f47ac10b-58cc-4372-a567-0e02b2c3d479",
		int64(1), int64(0), int64(-1), 1.5, 1e39, true, false, []any{}, []any{"x"}, map[string]any{}, nil,
	}
	// Add the values just outside the range of each integer type.
	for _, bits := range []int{7, 8, 15, 16, 31, 32} {
		values = append(values, int64(1)<<bits, -int64(1)<<bits-1)
	}
	// The validator rounds this number and accepts it as an integer.
	values = append(values, 1.0000000001)
	for _, bound := range []*float64{s.Minimum, s.Maximum, s.MultipleOf} {
		// Also try the neighbors of the bound, because the bound can be exclusive.
		if bound != nil && math.Abs(*bound) < math.MaxInt64 {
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

// plausibleFirst sorts the values that a user is likely to write before the improbable values. The
// order matters because only the first undecodable value of each field is reported.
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

// whyImprobable returns the reason why a user is unlikely to write value, for example "a number
// beyond 32 bits". It returns "" if it knows no such reason, so an unrecognized value is treated as
// likely and is reported individually.
func whyImprobable(s *spec.Schema, value any) string {
	text, _ := value.(string)
	integer, _ := value.(int64)
	number, _ := value.(float64)
	_, isList := value.([]any)
	switch fraction := math.Abs(number - math.Round(number)); {
	case len(s.Enum) > 0: // the schema itself offers the value
		return ""
	case integer != int64(int32(integer)) || math.Abs(number) > math.MaxInt32:
		return "a number beyond 32 bits"
	case fraction > 0 && fraction < 1e-6:
		return "a number that is almost an integer"
	case isList && s.Format != "":
		return "a list instead of a string"
	case oddTime.MatchString(text):
		return "a time with lowercase letters or an invalid zone"
	case oddExponent.MatchString(text):
		return "a fractional or huge exponent"
	case longNumber.MatchString(text):
		return "a very long number in a string"
	}
	return ""
}

// sampleMatches generates strings that are likely to match the regular expression pattern, sorted
// by length. The strings include long sequences of nines, because a pattern that checks only the
// syntax of a number often accepts a number that overflows.
func sampleMatches(pattern string) []string {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if pattern == "" || err != nil {
		return nil
	}
	const samples = 240
	const maxExtra = 24
	random := rand.New(rand.NewPCG(1, 1))
	var found []string
	for i := range samples {
		found = append(found, string(appendMatch(nil, re, random, i%maxExtra)))
	}
	slices.SortFunc(found, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return slices.Compact(found)
}

// appendMatch appends a random string that matches re to text. Each repetition in re (such as x* or
// x+) is repeated either the minimum number of times or up to extra more times.
func appendMatch(text []rune, re *syntax.Regexp, random *rand.Rand, extra int) []rune {
	// re.Sub is repeated between least and most times. As in syntax.Regexp, -1 means no limit.
	least, most := 1, 1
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
	// Limit the total length, because nested repetitions multiply.
	const longEnough = 100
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

// randomRune returns a random rune from a character class. The class is a list of ranges, each
// given by its first and last rune. randomRune prefers ASCII. About half of the time it returns the
// last rune of a range, such as 9 for [0-9].
func randomRune(class []rune, random *rand.Rand) rune {
	pair := 2 * random.IntN(len(class)/2)
	first := class[pair]
	last := max(first, min(class[pair+1], '~'))
	return min(last, first+random.Int32N(2*(last-first)+1))
}
