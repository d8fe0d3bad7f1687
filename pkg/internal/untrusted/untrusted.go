// Package untrusted makes text that a tenant can choose safe to store and to print.
package untrusted

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Escape returns text as a single line of valid UTF-8. Each character that is not printable is
// escaped as in a Go string literal. Escape is idempotent.
func Escape(text string) string { return escapeExcept(text, "") }

// EscapeLines is like Escape, but keeps newlines and tabs, so that a stack trace stays readable.
func EscapeLines(text string) string { return escapeExcept(text, "\n\t") }

func escapeExcept(text, kept string) string {
	isUnsafe := func(r rune) bool { return !strconv.IsPrint(r) && !strings.ContainsRune(kept, r) }
	if utf8.ValidString(text) && !strings.ContainsFunc(text, isUnsafe) {
		return text
	}
	var escaped strings.Builder
	for _, r := range text {
		if isUnsafe(r) {
			escaped.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

// Truncate returns at most maxBytes of text. If it removes anything, the result ends in an
// ellipsis.
func Truncate(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	// The cut can split a multibyte character.
	return strings.ToValidUTF8(text[:maxBytes-len("…")], "") + "…"
}
