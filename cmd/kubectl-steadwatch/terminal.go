package main

import (
	"strings"
	"unicode"
)

// printable returns text in a form that is safe to print to a terminal. It replaces every control
// character except newline, and every byte that is not valid UTF-8. Apply it to all text that comes
// from the cluster or from kubectl, because a tenant can choose names and messages.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' {
			return '?'
		}
		return r
	}, text)
}
