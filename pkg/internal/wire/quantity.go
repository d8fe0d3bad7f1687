package wire

import (
	"bytes"
	"regexp"
)

// hugeNumber matches a number that has at least 1,000 digits, or a positive or negative exponent of
// at least 1,000.
var hugeNumber = regexp.MustCompile(`^[+-]?([0-9.]*[eE][+-]?0*[1-9][0-9]{3,}$|[0-9.]{1000})`)

// maskHugeNumbers returns a copy of the JSON in raw in which huge numbers are made invalid. In each
// string that matches hugeNumber, it replaces the first character with a letter. It returns nil if
// there is no such string.
//
// Parsing a string like "1e-999999999" as a resource.Quantity takes hours and cannot be
// interrupted. Such strings cannot simply be rejected, because "1e234567" could also be a Git
// commit in a label. Only decoding shows whether a string ends up in a Quantity, because a type can
// have its own UnmarshalJSON method.
//
// The caller therefore decodes the copy first. A Quantity rejects a masked string immediately, so
// if the copy can be decoded, raw is safe to decode too.
func maskHugeNumbers(raw []byte) (masked []byte) {
	offset := 0
	for text := range bytes.SplitSeq(raw, []byte(`"`)) {
		number := bytes.TrimSpace(text)
		if mayBeHuge(number) && hugeNumber.Match(number) {
			if masked == nil {
				masked = bytes.Clone(raw)
			}
			// With an "f", a hexadecimal or base64 string stays valid.
			masked[offset+bytes.Index(text, number)] = 'f'
		}
		offset += len(text) + 1
	}
	return masked
}

// mayBeHuge reports whether s could match hugeNumber. It is a cheap check that avoids running the
// regular expression on most strings. It has false positives, but no false negatives.
func mayBeHuge(s []byte) bool {
	if len(s) < len("e1000") {
		return false
	}
	// In ASCII, the signs and the dot come before the digits, and letters come after the digits.
	startsLikeNumber := s[0] <= '9' || s[1] <= '9'
	return startsLikeNumber && (len(s) >= 1000 || bytes.ContainsAny(s, "eE"))
}
