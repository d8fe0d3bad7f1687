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

// These are the conda-forge packages to install. Their Kubernetes version is older than the version
// in binaries/pinned.mod. The tests pass with both versions.
const (
	condaKubernetes = "1.34.3"

	serverPackage  = "kubernetes-server=" + condaKubernetes
	kubectlPackage = "kubernetes-client=" + condaKubernetes
	helmPackage    = "kubernetes-helm=4"
)

// condaPackages maps the name of a binary to its conda-forge package. It omits binaries for which
// conda-forge offers no suitable version.
var condaPackages = map[string]string{
	"kube-apiserver":          serverPackage,
	"kube-controller-manager": serverPackage,
	"kube-scheduler":          serverPackage,
	"kubectl":                 kubectlPackage,
	"helm":                    helmPackage,
}

// condaTimeout limits the time to install one package. For comparison, compiling from source takes
// about twice as long as this timeout.
const condaTimeout = 3 * time.Minute

// condaForge installs packages from the conda-forge channel, each into a separate directory.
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

// prefix returns the installation directory of a package. The directory exists only after the
// package is completely installed.
func (c condaForge) prefix(pkg string) string {
	return filepath.Join(c.cache, strings.ReplaceAll(pkg, "=", "-"))
}

// binDir returns the directory that contains the named binary after its package is installed.
func (c condaForge) binDir(name string) string {
	return filepath.Join(c.prefix(condaPackages[name]), "bin")
}

// get installs the packages that provide the named binaries. It stops at the first installation
// that fails.
func (c condaForge) get(ctx context.Context, names []string, out *log.Logger) error {
	if c.manager == "" {
		return errNoPackageManager
	}
	var unsupportedErr error
	for _, name := range names {
		pkg := condaPackages[name]
		if pkg == "" || findInDirs(name, c.binDir(name)) != "" {
			continue
		}
		if pkg == serverPackage && c.goos != "linux" {
			unsupportedErr = fmt.Errorf("no package %s for %s", pkg, c.goos)
			continue
		}
		if err := c.install(ctx, name, out); err != nil {
			return fmt.Errorf("install %s: %w", pkg, err)
		}
	}
	return unsupportedErr
}

var errNoPackageManager = errors.New("no package manager found: install micromamba, mamba or conda")

// install installs the package that provides the named binary. It installs into a temporary
// directory, checks that the binary runs, and then moves the directory into the cache.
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
	// Keep the user's conda configuration, because it might specify a proxy or a mirror. As a side
	// effect, micromamba adds the temporary prefix to ~/.conda/environments.txt, and no setting
	// disables that. This is harmless, because entries for deleted directories are ignored.
	create.Env = append(os.Environ(), "CONDA_PKGS_DIRS="+filepath.Join(temporary, "downloads"), "XDG_CACHE_HOME="+temporary,
		"CONDA_REGISTER_ENVS=false")
	if err := runQuietly(ctx, create); err != nil {
		return err
	}
	if err := runQuietly(ctx, exec.CommandContext(ctx, filepath.Join(prefix, "bin", name), "--help")); err != nil {
		return err
	}
	// A failed rename is fine if another process installed the package first.
	if err := os.Rename(prefix, c.prefix(pkg)); err != nil && findInDirs(name, c.binDir(name)) == "" {
		return err
	}
	return nil
}

// makeTempDir creates a temporary directory in the cache. It also removes old temporary directories
// that killed processes left behind.
func (c condaForge) makeTempDir() (string, error) {
	if err := os.MkdirAll(c.cache, 0o755); err != nil {
		return "", err
	}
	// Glob fails only for an invalid pattern.
	abandoned, _ := filepath.Glob(filepath.Join(c.cache, "partial-*"))
	for _, dir := range abandoned {
		if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > 2*condaTimeout {
			_ = os.RemoveAll(dir) // best effort: a leftover only wastes disk space
		}
	}
	return os.MkdirTemp(c.cache, "partial-")
}

// runQuietly runs cmd without printing its output. If the command fails, the returned error
// includes the last line of the output. cmd must have been created with ctx.
func runQuietly(ctx context.Context, cmd *exec.Cmd) error {
	cmd.SysProcAttr = ChildAttributes()
	cmd.WaitDelay = time.Second
	cmd.Cancel = func() error {
		// If the command has its own process group, also kill its children.
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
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
