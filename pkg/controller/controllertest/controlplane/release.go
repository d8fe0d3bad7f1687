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

// mainPackages has the main package of every program. binaries/pinned.mod has their versions.
var mainPackages = map[string]string{
	"etcd":                    "go.etcd.io/etcd/server/v3",
	"kube-apiserver":          "k8s.io/kubernetes/cmd/kube-apiserver",
	"kube-controller-manager": "k8s.io/kubernetes/cmd/kube-controller-manager",
	"kube-scheduler":          "k8s.io/kubernetes/cmd/kube-scheduler",
	"kubectl":                 "k8s.io/kubernetes/cmd/kubectl",
	"kwok":                    "sigs.k8s.io/kwok/cmd/kwok",
}

// isPublished reports whether Kubernetes has an official build of a program. Its servers exist only for Linux.
func isPublished(name, goos string) bool {
	isServer := strings.HasPrefix(name, "kube-")
	return name == "kubectl" || (isServer && goos == "linux")
}

// release is the version of the control plane that binaries/pinned.mod names.
type release struct {
	version string // of Kubernetes
	server  string // has the official programs of Kubernetes
	cache   string // the folder for the programs
	client  *http.Client
}

var kubernetesVersion = regexp.MustCompile(`k8s\.io/kubernetes (v\S+)`)

// The go.mod and go.sum that the programs are compiled with. They have other names, because "go get" omits a folder with a go.mod.
var (
	//go:embed binaries/pinned.mod
	pinnedMod []byte
	//go:embed binaries/pinned.sum
	pinnedSum []byte
)

func pinnedRelease(cache string) release {
	version := string(kubernetesVersion.FindSubmatch(pinnedMod)[1])
	hash := sha256.Sum256(pinnedMod) // so that another version of any module gets another cache
	return release{
		version: version,
		server:  cmp.Or(os.Getenv("STEADWATCH_K8S_MIRROR"), "https://dl.k8s.io/release"),
		cache:   filepath.Join(cache, fmt.Sprintf("%s-%x", version, hash[:4])),
		client:  http.DefaultClient,
	}
}

// download gets those of the programs that Kubernetes publishes.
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

// checksum gives up after a few seconds, because the server may be out of reach.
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

// compile builds programs from their source. Meanwhile it downloads the modules of those that are next.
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
			_ = goCommand(ctx, module, "list", "-deps", mainPackages[name]).Run() // go build will report the error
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

// goCommand has the settings of hack/goenv.sh. They make Go compile quickly, and share its build cache with "make test".
func goCommand(ctx context.Context, module, verb string, args ...string) *exec.Cmd {
	flags := []string{verb, "-mod=readonly", "-buildvcs=false", "-gcflags=all=-dwarf=false -l", "-gcflags=std=-dwarf=false"}
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...)
	cmd.Dir = module
	cmd.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0", "GOGC=400", "GOMEMLIMIT=2GiB")
	// Unlike the default, SIGKILL, an interrupt lets go remove its temporary files.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd
}

// install puts a program into the cache when write has completed it.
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
