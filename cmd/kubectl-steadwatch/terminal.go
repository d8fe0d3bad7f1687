package main

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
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

// stderrRelay receives the standard error of kubectl, and shows it to the user in printable form.
type stderrRelay struct {
	// delay is how long the relay holds text back before it shows the text.
	delay time.Duration

	mu    sync.Mutex
	text  []byte // everything that kubectl has written
	shown int    // the number of bytes of text that were shown or dropped
}

func (r *stderrRelay) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// printable would turn the tabs of kubectl and the line ends of Windows into question marks.
	r.text = append(r.text, strings.NewReplacer("\t", "  ", "\r\n", "\n").Replace(string(text))...)
	time.AfterFunc(r.delay, r.flush)
	return len(text), nil
}

// flush shows the text that is held back.
func (r *stderrRelay) flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.shown < len(r.text) {
		fmt.Fprint(os.Stderr, printable(string(r.text[r.shown:])))
		r.shown = len(r.text)
	}
}

// take returns everything that kubectl has written. The text that is held back is never shown.
func (r *stderrRelay) take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shown = len(r.text)
	return string(r.text)
}
