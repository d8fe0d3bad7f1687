package controlplane

import (
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"
)

// mainPackages maps the name of each binary to its Go main package. The versions are pinned in
// binaries/pinned.mod.
var mainPackages = map[string]string{
	"etcd":                    "go.etcd.io/etcd/server/v3",
	"kube-apiserver":          "k8s.io/kubernetes/cmd/kube-apiserver",
	"kube-controller-manager": "k8s.io/kubernetes/cmd/kube-controller-manager",
	"kube-scheduler":          "k8s.io/kubernetes/cmd/kube-scheduler",
	"kubectl":                 "k8s.io/kubernetes/cmd/kubectl",
	"kwok":                    "sigs.k8s.io/kwok/cmd/kwok",
}

// isPublished reports whether Kubernetes publishes an official build of the named binary for goos.
// The server binaries are published only for Linux.
func isPublished(name, goos string) bool {
	isServer := strings.HasPrefix(name, "kube-")
	return name == "kubectl" || (isServer && goos == "linux")
}

// release downloads or compiles the control plane binaries at the versions that are pinned in
// binaries/pinned.mod.
type release struct {
	version string // the Kubernetes version
	server  string // the base URL of the official Kubernetes binaries
	cache   string // the directory in which the binaries are stored
	client  *http.Client
}

var kubernetesVersion = regexp.MustCompile(`k8s\.io/kubernetes (v\S+)`)

// pinnedMod and pinnedSum are the go.mod and go.sum files for compiling the binaries. The files use
// different names, because "go get" omits subdirectories that contain a go.mod file.
var (
	//go:embed binaries/pinned.mod
	pinnedMod []byte
	//go:embed binaries/pinned.sum
	pinnedSum []byte
)

func pinnedRelease(cache string) release {
	version := string(kubernetesVersion.FindSubmatch(pinnedMod)[1])
	// The hash is part of the directory name, so that changing any module version invalidates the
	// cache.
	hash := sha256.Sum256(pinnedMod)
	return release{
		version: version,
		server:  cmp.Or(os.Getenv("STEADWATCH_K8S_MIRROR"), "https://dl.k8s.io/release"),
		cache:   filepath.Join(cache, fmt.Sprintf("%s-%x", version, hash[:4])),
		client:  http.DefaultClient,
	}
}

// download downloads the named binaries into the cache and verifies their checksums. It skips
// binaries that Kubernetes does not publish.
func (r release) download(ctx context.Context, names []string, out *log.Logger) error {
	baseURL := fmt.Sprintf("%s/%s/bin/%s/%s/", r.server, r.version, runtime.GOOS, runtime.GOARCH)
	sums := map[string]string{}
	for _, name := range names {
		if !isPublished(name, runtime.GOOS) {
			continue
		}
		sum, err := r.checksum(ctx, baseURL+name+".sha256")
		if err != nil {
			return err
		}
		sums[name] = sum
	}
	if len(sums) == 0 {
		return nil
	}
	defer logProgress(out, fmt.Sprintf("downloading Kubernetes %s from %s", r.version, r.server))()
	for name, want := range sums {
		err := r.install(name, func(file *os.File) error {
			hash := sha256.New()
			if err := r.fetch(ctx, baseURL+name, io.MultiWriter(file, hash)); err != nil {
				return err
			}
			if got := hex.EncodeToString(hash.Sum(nil)); got != want {
				return fmt.Errorf("%s%s has the checksum %s, not %s", baseURL, name, got, want)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checksum downloads a checksum from url. It times out after five seconds, because the server might
// be unreachable.
func (r release) checksum(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var sum strings.Builder
	err := r.fetch(ctx, url, &sum)
	return strings.TrimSpace(sum.String()), err
}

func (r release) fetch(ctx context.Context, url string, to io.Writer) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := r.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: %s", url, response.Status)
	}
	_, err = io.Copy(to, response.Body)
	return err
}

// compile builds the named binaries from source and stores them in the cache. While it compiles the
// first binary, it downloads the modules for the remaining binaries in the background.
func (r release) compile(ctx context.Context, names []string, out *log.Logger) error {
	module, err := os.MkdirTemp("", "steadwatch-module-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(module)
	if err := errors.Join(
		os.WriteFile(filepath.Join(module, "go.mod"), pinnedMod, 0o600),
		os.WriteFile(filepath.Join(module, "go.sum"), pinnedSum, 0o600),
	); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	var downloading sync.WaitGroup
	defer downloading.Wait()
	defer cancel()
	downloading.Go(func() {
		for _, name := range names[min(1, len(names)):] {
			// Ignore errors here, because go build reports them later.
			_ = goCommand(ctx, module, "list", "-deps", mainPackages[name]).Run()
		}
	})

	linkerFlags := "-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=" + r.version
	for n, name := range names {
		done := logProgress(out, fmt.Sprintf("compiling %s (%d of %d)", name, n+1, len(names)))
		err := r.install(name, func(file *os.File) error {
			build := goCommand(ctx, module, "build", "-o", file.Name(), linkerFlags, mainPackages[name])
			if output, err := build.CombinedOutput(); err != nil {
				return fmt.Errorf("compile %s: %w\n%s", name, err, output)
			}
			return nil
		})
		done()
		if err != nil {
			return err
		}
	}
	return nil
}

// goCommand returns a go command that runs in the directory module. It uses the same settings as
// hack/goenv.sh, which speed up compilation and let it share the build cache with "make test".
func goCommand(ctx context.Context, module, verb string, args ...string) *exec.Cmd {
	flags := []string{verb, "-mod=readonly", "-buildvcs=false", "-gcflags=all=-dwarf=false -l", "-gcflags=std=-dwarf=false"}
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...)
	cmd.Dir = module
	cmd.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0", "GOGC=400", "GOMEMLIMIT=2GiB")
	// Send an interrupt instead of the default SIGKILL, so that go can remove its temporary files.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd
}

// install adds the named binary to the cache atomically. It calls write to fill a temporary file,
// and renames the file only if write succeeds.
func (r release) install(name string, write func(*os.File) error) error {
	if err := os.MkdirAll(r.cache, 0o755); err != nil {
		return err
	}
	file, err := os.CreateTemp(r.cache, "partial-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if err := write(file); err != nil {
		return err
	}
	if err := os.Chmod(file.Name(), 0o755); err != nil {
		return err
	}
	return os.Rename(file.Name(), filepath.Join(r.cache, name))
}
