// Command demo runs the controller on a control plane of its own. It rolls out a WebApp, then injects two faults and
// compares the controller with client-go's informer. It runs until Ctrl-C, or with -once until the last step, and
// leaves nothing behind.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/hack/faultproxy"
)

func main() {
	once := flag.Bool("once", false, "exit after the last step")
	flag.Parse()
	klog.SetLogger(klog.Logger{}) // discards; the demo prints the error of client-go's informer itself
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *once); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, once bool) error {
	out := &narrator{start: time.Now()}
	out.step("Starting a control plane: etcd, kube-apiserver, controller-manager, scheduler and simulated nodes.")
	control, err := controlplane.Start(ctx, controlplane.Config{Full: true, Build: true, Out: out})
	if err != nil {
		return err
	}
	defer control.Stop()
	for _, path := range []string{"manifests/crd", "manifests/base/namespace.yaml"} {
		if err := control.ApplyFile(ctx, path); err != nil {
			return err
		}
	}
	proxy, err := faultproxy.Start(control.Config())
	if err != nil {
		return err
	}
	defer proxy.Close()

	out.step("Starting the controller. Watch it at work: http://localhost:8082")
	controller, err := startController(control, proxy.Config())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = controller.Wait() // ProcessState has the outcome
		cancel(fmt.Errorf("the controller has exited: %s", controller.ProcessState))
	}()
	defer func() {
		_ = controller.Process.Signal(syscall.SIGTERM)
		<-exited
	}()
	d := newDemo(control, proxy, out)
	for _, act := range []func(context.Context) error{d.rollOut, d.storeUndecodable, d.applyFix, d.freezeWatches} {
		if err := act(ctx); err != nil {
			log, _ := os.ReadFile(logFile(control))
			return fmt.Errorf("%w; the controller has logged:\n%s", err, log)
		}
	}
	if once {
		return nil
	}

	out.step(`Done. Everything keeps running until Ctrl-C. The live page is at http://localhost:8082.

  Now break something yourself, in another terminal in this folder:

      export KUBECONFIG=` + control.KubeconfigFile() + `
      kubectl -n prod delete configmap payments-config

  What is wrong?

      curl 'localhost:8082/debug/explain?kind=webapp&key=prod/payments'

  Fix it, and ask again:

      kubectl apply -f manifests/samples/configmap.yaml`)
	<-ctx.Done()
	return context.Cause(ctx)
}

// startController runs the controller, which make has compiled. It logs to a file beside the control plane's logs.
func startController(control *controlplane.ControlPlane, config *rest.Config) (*exec.Cmd, error) {
	kubeconfig := filepath.Join(control.Dir(), "controller.kubeconfig")
	if err := control.WriteKubeconfig(kubeconfig, config); err != nil {
		return nil, err
	}
	log, err := os.Create(logFile(control))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	controller := exec.Command("bin/controller", "--kubeconfig", kubeconfig, "--leader-election-namespace=steadwatch-system",
		"--health-probe-bind-address=", "--metrics-bind-address=", "-v=2")
	controller.Stdout, controller.Stderr = log, log
	controller.SysProcAttr = controlplane.ChildAttributes()
	return controller, controller.Start()
}

func logFile(control *controlplane.ControlPlane) string {
	return filepath.Join(control.Dir(), "controller.log")
}

// narrator prints what happens, with the seconds since the start.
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

// until polls for at most 3 minutes, and prints each new state that is not empty.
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
