package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// narrator prints the output of the demo. It prefixes each line with the seconds since the start.
type narrator struct {
	start time.Time
	last  string // the state that was printed last
}

func (n *narrator) step(text string) {
	fmt.Printf("\n%5.1f s  %s\n", time.Since(n.start).Seconds(), text)
}

// Write prints a line that belongs to the current step.
func (n *narrator) Write(p []byte) (int, error) {
	fmt.Printf("%5.1f s    %s", time.Since(n.start).Seconds(), p)
	return len(p), nil
}

// until calls poll until it reports done, for at most 3 minutes. It prints each state that is not
// empty and differs from the previous state.
func (n *narrator) until(ctx context.Context, poll func() (state string, done bool)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Minute, errors.New("timed out"))
	defer cancel()
	for {
		state, done := poll()
		if state != "" && state != n.last {
			fmt.Fprintln(n, state)
			n.last = state
		}
		if done {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w, last state: %s", context.Cause(ctx), n.last)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
