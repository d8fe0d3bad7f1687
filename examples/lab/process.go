package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

var errSilent = errors.New("the controller has fallen silent")

// process is one run of a controller. The zero value is a process that has not started.
type process struct {
	cmd   *exec.Cmd
	lines chan string // the lines of output; closed when the process exits
}

func (p *process) start(program string, args ...string) error {
	cmd := exec.Command(program, args...)
	// By default the Reflector gets its list as the first events of a watch. Two requests are
	// easier to follow.
	cmd.Env = append(os.Environ(), "KUBE_FEATURE_WatchListClient=false")
	cmd.SysProcAttr = controlplane.ChildAttributes()
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd = cmd
	p.lines = make(chan string)
	go func() {
		defer close(p.lines)
		for scanner := bufio.NewScanner(output); scanner.Scan(); {
			p.lines <- scanner.Text()
		}
	}()
	return nil
}

// stop kills the process. It does not ask for a graceful exit, because a learner's edits can make
// the controller hang.
func (p *process) stop() {
	if p.cmd == nil {
		return
	}
	_ = p.cmd.Process.Kill() // fails only if it has exited
	// Drain the channel, so that the goroutine that reads the output can exit.
	for range p.lines {
	}
	_ = p.cmd.Wait() // only reports that the process was killed
}

// await copies the output to out until each of the texts has appeared, in any order.
func (p *process) await(ctx context.Context, out io.Writer, patience func() time.Duration, texts ...string) error {
	for len(texts) > 0 {
		line, err := p.copyLine(ctx, out, patience())
		if err != nil {
			return fmt.Errorf("wait for a line with %q: %w", texts[0], err)
		}
		texts = slices.DeleteFunc(texts, func(text string) bool { return strings.Contains(line, text) })
	}
	return nil
}

// copyLine copies the next line to out and returns it. After the timeout it returns errSilent.
func (p *process) copyLine(ctx context.Context, out io.Writer, timeout time.Duration) (string, error) {
	select {
	case line, ok := <-p.lines:
		if !ok {
			return "", errors.New("the controller has exited")
		}
		if strings.HasPrefix(line, "1 ListerWatcher  receives") {
			fmt.Fprintln(out) // each event starts a paragraph
		}
		fmt.Fprintln(out, " ", line)
		return line, nil
	case <-time.After(timeout):
		return "", errSilent
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
