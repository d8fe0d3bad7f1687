package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// The packages of conda-forge. Its Kubernetes is older than the pinned one, and the tests pass on both.
const (
	condaKubernetes = "1.34.3"

	serverPackage  = "kubernetes-server=" + condaKubernetes
	kubectlPackage = "kubernetes-client=" + condaKubernetes
	helmPackage    = "kubernetes-helm=4"
)

// condaPackages has the package of each program that conda-forge has in a suitable version.
var condaPackages = map[string]string{
	"kube-apiserver":          serverPackage,
	"kube-controller-manager": serverPackage,
	"kube-scheduler":          serverPackage,
	"kubectl":                 kubectlPackage,
	"helm":                    helmPackage,
}

// condaTimeout is how long one package may take. Compiling takes about twice as long.
const condaTimeout = 3 * time.Minute

// condaForge installs packages of that channel, each into a folder of its own.
type condaForge struct {
	manager string // the path of micromamba, mamba or conda, or "" if none is installed
	goos    string
	cache   string
	timeout time.Duration
}

func findPackageManager() string {
	for _, name := range []string{"micromamba", "mamba", "conda"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// prefix returns the folder of a package. It exists only if the package is complete.
func (c condaForge) prefix(pkg string) string {
	return filepath.Join(c.cache, strings.ReplaceAll(pkg, "=", "-"))
}

// binDir returns where a program is, once it is installed.
func (c condaForge) binDir(name string) string {
	return filepath.Join(c.prefix(condaPackages[name]), "bin")
}

// get installs the packages of the programs, and gives up after the first that fails.
func (c condaForge) get(ctx context.Context, names []string, out *log.Logger) error {
	if c.manager == "" {
		return errNoPackageManager
	}
	var unsupportedErr error
	for _, name := range names {
		switch pkg := condaPackages[name]; {
		case pkg == "" || findInDirs(name, c.binDir(name)) != "":
		case pkg == serverPackage && c.goos != "linux":
			unsupportedErr = fmt.Errorf("it has no %s for %s", pkg, c.goos)
		default:
			if err := c.install(ctx, name, out); err != nil {
				return fmt.Errorf("install %s: %w", pkg, err)
			}
		}
	}
	return unsupportedErr
}

var errNoPackageManager = errors.New("none of micromamba, mamba and conda is installed")

// install works in a temporary folder, and renames the result when its program runs.
func (c condaForge) install(ctx context.Context, name string, out *log.Logger) error {
	pkg := condaPackages[name]
	defer logProgress(out, fmt.Sprintf("installing %s from conda-forge into %s", pkg, c.cache))()
	temporary, err := c.makeTempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("%s has not finished in %v", filepath.Base(c.manager), c.timeout))
	defer cancel()

	prefix := filepath.Join(temporary, "prefix")
	create := exec.CommandContext(ctx, c.manager,
		"create", "--yes", "--quiet", "--copy", "--prefix", prefix, "--override-channels", "--channel", "conda-forge", pkg)
	// The user's configuration still applies, because it may name a proxy or a mirror. So micromamba, which has no setting against
	// it, adds the temporary prefix to ~/.conda/environments.txt, where one that no longer exists is ignored.
	create.Env = append(os.Environ(), "CONDA_PKGS_DIRS="+filepath.Join(temporary, "downloads"), "XDG_CACHE_HOME="+temporary,
		"CONDA_REGISTER_ENVS=false")
	if err := runQuietly(ctx, create); err != nil {
		return err
	}
	if err := runQuietly(ctx, exec.CommandContext(ctx, filepath.Join(prefix, "bin", name), "--help")); err != nil {
		return err
	}
	if err := os.Rename(prefix, c.prefix(pkg)); err != nil && findInDirs(name, c.binDir(name)) == "" { // or another process was first
		return err
	}
	return nil
}

// makeTempDir also removes those that killed processes have left.
func (c condaForge) makeTempDir() (string, error) {
	if err := os.MkdirAll(c.cache, 0o755); err != nil {
		return "", err
	}
	abandoned, _ := filepath.Glob(filepath.Join(c.cache, "partial-*")) // fails only for an invalid pattern
	for _, dir := range abandoned {
		if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > 2*condaTimeout {
			_ = os.RemoveAll(dir) // it only takes up space
		}
	}
	return os.MkdirTemp(c.cache, "partial-")
}

// runQuietly runs a command that was created with ctx. Its error is one line, with the last of the output.
func runQuietly(ctx context.Context, cmd *exec.Cmd) error {
	cmd.SysProcAttr, cmd.WaitDelay = ChildAttributes(), time.Second
	cmd.Cancel = func() error {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // its children, where it has a process group
		return cmd.Process.Kill()
	}
	output, err := cmd.CombinedOutput()
	switch lines := strings.Split(strings.TrimSpace(string(output)), "\n"); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, strings.TrimSpace(lines[len(lines)-1]))
	}
}
