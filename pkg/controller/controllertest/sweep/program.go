package sweep

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/internal/kubeconfig"
)

// Program is a controller that runs as a process. So that it cannot find the user's cluster, its
// environment holds only PATH, an empty HOME, a KUBECONFIG for the run, and Env.
//
// In Command and Env, $KUBECONFIG stands for that file and $NAMESPACE for the run's namespace. $PORT1,
// $PORT2 and so on stand for free TCP ports, which are the same for all programs and steps of a run.
type Program struct {
	Command []string // the program and its arguments
	Env     map[string]string
	Dir     string // the working directory; the default is that of this process
}

var kubeconfigVariable = regexp.MustCompile(`\$KUBECONFIG\b`)

// Run is a [Controller]. When ctx ends, it kills the process and its children.
func (p Program) Run(ctx context.Context, config *rest.Config) error {
	if len(p.Command) == 0 {
		return errors.New("the program has no command")
	}
	dir, err := os.MkdirTemp("", "sweep-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	home, kubeconfigFile := filepath.Join(dir, "home"), filepath.Join(dir, "kubeconfig")
	if err := errors.Join(os.Mkdir(home, 0o700), writeKubeconfig(kubeconfigFile, config, Namespace(ctx))); err != nil {
		return err
	}

	expand := func(text string) string {
		return kubeconfigVariable.ReplaceAllLiteralString(runOf(ctx).expand(text), kubeconfigFile)
	}
	var command []string
	for _, word := range p.Command {
		command = append(command, expand(word))
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env = p.Dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "KUBECONFIG=" + kubeconfigFile}
	for name, value := range p.Env {
		cmd.Env = append(cmd.Env, name+"="+expand(value))
	}
	cmd.Stdout, cmd.Stderr = runOf(ctx).log, runOf(ctx).log
	cmd.SysProcAttr, cmd.WaitDelay = cmp.Or(controlplane.ChildAttributes(), &syscall.SysProcAttr{Setpgid: true}), time.Second
	killGroup := func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Cancel = killGroup
	if err := cmd.Start(); err != nil {
		return err
	}
	err = cmd.Wait()
	_ = killGroup() // fails unless it has left children behind
	return err
}

func writeKubeconfig(file string, config *rest.Config, namespace string) error {
	config = rest.CopyConfig(config)
	config.BearerToken = "unused" // Without credentials, kubectl prompts for them.
	return kubeconfig.Write(file, config, "sweep", namespace)
}
