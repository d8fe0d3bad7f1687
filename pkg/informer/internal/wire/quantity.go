package wire

import (
	"bytes"
	"regexp"
)

// hugeNumber matches a number with 1,000 digits, or with an exponent of 1,000, or more.
var hugeNumber = regexp.MustCompile(`^[+-]?([0-9.]*[eE][+-]?0*[1-9][0-9]{3,}$|[0-9.]{1000})`)

// maskHugeNumbers returns a copy of raw in which every string that is a hugeNumber starts with a letter, or nil if
// there is no such string.
//
// Parsing "1e-999999999" as a resource.Quantity takes hours and cannot be interrupted. But "1e234567" may just as well
// be a Git commit in a label, and only decoding tells where a string ends up, since a type may have its own
// UnmarshalJSON. A Quantity rejects the masked string at once, so if the copy decodes, raw is safe to decode.
func maskHugeNumbers(raw []byte) (masked []byte) {
	offset := 0
	for text := range bytes.SplitSeq(raw, []byte(`"`)) {
		number := bytes.TrimSpace(text)
		if mayBeHuge(number) && hugeNumber.Match(number) {
			if masked == nil {
				masked = bytes.Clone(raw)
			}
			masked[offset+bytes.Index(text, number)] = 'f' // stays valid as hexadecimal and as base64
		}
		offset += len(text) + 1
	}
	return masked
}

// mayBeHuge is a quick test that spares most strings the regular expression. It is true for every hugeNumber.
func mayBeHuge(s []byte) bool {
	if len(s) < len("e1000") {
		return false
	}
	startsLikeNumber := s[0] <= '9' || s[1] <= '9' // in ASCII, the signs and the dot come before the digits, and letters after
	return startsLikeNumber && (len(s) >= 1000 || bytes.ContainsAny(s, "eE"))
}
