package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

var errPortTaken = errors.New("another process has taken the port")

// process manages one subprocess of the control plane, such as etcd or kube-apiserver.
type process struct {
	name   string
	path   string
	args   []string
	dir    string // the directory of the control plane
	detach bool
	ready  func(context.Context) error // returns nil once the process responds

	mu      sync.Mutex
	cmd     *exec.Cmd
	exited  chan struct{} // closed when cmd exits
	stopped bool          // true if stop killed cmd
}

func (c *ControlPlane) newProcess(name string, ready func(context.Context) error, args ...string) *process {
	p := &process{
		name:   name,
		path:   c.binaries[name],
		args:   args,
		dir:    c.config.Dir,
		detach: c.config.Detach,
		ready:  ready,
	}
	c.processes = append(c.processes, p)
	return p
}

// start starts the process and waits until it is ready. It can be called again after stop, in which
// case the process reuses its port and its data.
func (p *process) start(ctx context.Context) error {
	if err := p.run(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var last error
	err := wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		last = p.ready(ctx)
		return last == nil, p.exitError()
	})
	if wait.Interrupted(err) {
		return fmt.Errorf("start %s: %w: %w; the end of its log:\n%s", p.name, err, last, p.logTail())
	}
	return err
}

func (p *process) run() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	log, err := os.Create(p.logFile())
	if err != nil {
		return err
	}
	defer log.Close()
	realDir, err := filepath.EvalSymlinks(p.dir)
	if err != nil {
		return err
	}
	cmd := exec.Command(p.path, p.args...)
	cmd.Args[0] = filepath.Join(realDir, p.name) // Down finds the process by this name
	cmd.Dir = p.dir
	cmd.Env = p.environment()
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = ChildAttributes()
	if p.detach {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // exitError looks at cmd.ProcessState
		close(exited)
	}()
	p.cmd = cmd
	p.exited = exited
	p.stopped = false
	return nil
}

// environment returns the environment variables for the process. Only a few variables are
// inherited, because variables such as ETCD_DATA_DIR or HTTPS_PROXY would change the behavior of
// the control plane.
func (p *process) environment() []string {
	environment := []string{"HOME=" + p.dir}
	for _, name := range []string{"PATH", "GOGC", "GOMEMLIMIT"} {
		if value, isSet := os.LookupEnv(name); isSet {
			environment = append(environment, name+"="+value)
		}
	}
	return environment
}

// stop kills the process without a graceful shutdown and waits for it to exit.
func (p *process) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return
	}
	p.stopped = true
	_ = p.cmd.Process.Kill() // fails only if the process already exited
	<-p.exited
}

// exitError returns an error if the process exited unexpectedly. It returns nil if the process is
// still running, was never started, or was killed by stop.
func (p *process) exitError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil || p.stopped {
		return nil
	}
	select {
	case <-p.exited:
	default:
		return nil
	}
	log := p.logTail()
	err := fmt.Errorf("%s exited unexpectedly (%s); the end of its log:\n%s", p.name, p.cmd.ProcessState, log)
	if strings.Contains(log, "address already in use") {
		return fmt.Errorf("%w: %w", errPortTaken, err)
	}
	return err
}

func (p *process) logFile() string { return filepath.Join(p.dir, p.name+".log") }

func (p *process) logTail() string {
	log, err := os.ReadFile(p.logFile())
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-2500):])
}
