package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// ErrNoBinaries means that programs of the control plane are missing, and that
// Config.Build is not set.
var ErrNoBinaries = errors.New("the control plane has not been built")

var (
	minimalBinaries = []string{"etcd", "kube-apiserver"}
	fullBinaries    = []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kwok"}
	serverBinaries  = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}
)

// The variable that forces one version of Kubernetes, and its values.
const (
	versionVariable = "STEADWATCH_K8S"
	forcePinned     = "pinned"
	forceConda      = "conda-forge"
)

// sources are the places that programs come from. The package's comment has their order.
type sources struct {
	assets string // the folder that KUBEBUILDER_ASSETS names
	forced string // the value of versionVariable
	pinned release
	conda  condaForge
}

func sourcesFromEnvironment() (sources, error) {
	s := sources{assets: os.Getenv("KUBEBUILDER_ASSETS"), forced: os.Getenv(versionVariable)}
	if !slices.Contains([]string{"", forcePinned, forceConda}, s.forced) {
		return s, fmt.Errorf("%s=%s: want %s or %s, or leave it unset", versionVariable, s.forced, forcePinned, forceConda)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return s, err
	}
	cache = filepath.Join(cache, "steadwatch", "controlplane")
	s.conda = condaForge{
		manager: findPackageManager(), goos: runtime.GOOS, cache: filepath.Join(cache, "conda-forge"), timeout: condaTimeout,
	}
	s.pinned = pinnedRelease(cache)
	return s, nil
}

// find returns the path of a program that is there already, or "".
func (s sources) find(name string) string {
	lacksServer := func(server string) bool { return findInDirs(server, s.pinned.cache) == "" }
	switch {
	case name == "helm":
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
		return findInDirs(name, s.conda.binDir(name))
	case condaPackages[name] == "":
		return findInDirs(name, s.assets, s.pinned.cache)
	case s.forced == forcePinned:
		return findInDirs(name, s.pinned.cache)
	case s.forced == forceConda:
		return findInDirs(name, s.conda.binDir(name))
	case slices.ContainsFunc(serverBinaries, lacksServer): // the servers must have one version, and conda-forge's come together
		return findInDirs(name, s.assets, s.conda.binDir(name), s.pinned.cache)
	}
	return findInDirs(name, s.assets, s.pinned.cache, s.conda.binDir(name))
}

// findInDirs returns the path of a program in the first folder that has it, or "".
func findInDirs(name string, dirs ...string) string {
	for _, dir := range dirs {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); dir != "" && err == nil {
			return path
		}
	}
	return ""
}

func (s sources) missing(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.find(name) != "" })
}

// ensure gets the required programs in any way, and the optional ones unless they would have to be compiled.
func (s sources) ensure(ctx context.Context, required, optional []string, out *log.Logger) error {
	for _, name := range required {
		if mainPackages[name] == "" {
			return fmt.Errorf("there is no program %q: choose from %q", name, slices.Sorted(maps.Keys(mainPackages)))
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var fetching sync.WaitGroup
	defer fetching.Wait()
	defer cancel()
	fetching.Go(func() { s.fetch(ctx, slices.Concat(required, optional), out) })
	mayBeFetched := func(name string) bool { return condaPackages[name] != "" }
	if err := s.pinned.compile(ctx, slices.DeleteFunc(s.missing(required...), mayBeFetched), out); err != nil {
		return err
	}
	fetching.Wait()

	missing := s.missing(required...)
	if len(missing) > 0 && s.forced == forceConda {
		return fmt.Errorf("there is no %s from conda-forge: unset %s to compile it", strings.Join(missing, ", "), versionVariable)
	}
	if len(missing) > 0 {
		out.Printf("Kubernetes %s has to be compiled, once: up to 7 minutes on 2 cores", s.pinned.version)
	}
	return s.pinned.compile(ctx, missing, out)
}

// fetch gets what is missing from Kubernetes' download server, or else from conda-forge. It prints a line for each that fails.
func (s sources) fetch(ctx context.Context, names []string, out *log.Logger) {
	if s.forced != forceConda {
		if err := s.pinned.download(ctx, s.missing(names...), out); err != nil && ctx.Err() == nil {
			out.Printf("cannot download Kubernetes: %v", err)
		}
	}
	if s.forced != forcePinned {
		err := s.conda.get(ctx, s.missing(names...), out)
		shouldLog := s.forced == forceConda || !errors.Is(err, errNoPackageManager)
		if err != nil && shouldLog && ctx.Err() == nil {
			out.Printf("cannot use conda-forge: %v", err)
		}
	}
}

// findBinaries returns the path of each program. If build is set, it gets the missing ones.
func findBinaries(ctx context.Context, names []string, build bool, out io.Writer) (map[string]string, error) {
	s, err := sourcesFromEnvironment()
	switch missing := s.missing(names...); {
	case len(missing) == 0 && s.forced == "": // KUBEBUILDER_ASSETS may have them all, and then needs no cache
	case err != nil:
		return nil, err
	case len(missing) == 0:
	case !build:
		return nil, fmt.Errorf("%w: run \"go run -mod=readonly %s build %s\"", ErrNoBinaries,
			"github.com/steadwatch/steadwatch/cmd/controlplane", strings.Join(missing, " "))
	default:
		if err := s.ensure(ctx, names, nil, log.New(out, "", 0)); err != nil {
			return nil, err
		}
	}
	found := map[string]string{}
	for _, name := range names {
		found[name] = s.find(name)
	}
	return found, nil
}

// Build gets those of the named programs that are missing, and returns the paths of all. The default is the programs that
// Config.Full needs.
func Build(ctx context.Context, out io.Writer, names ...string) (paths []string, err error) {
	if len(names) == 0 {
		names = fullBinaries
	}
	found, err := findBinaries(ctx, names, true, out)
	return slices.Sorted(maps.Values(found)), err
}

// BuildForTests gets etcd and kube-apiserver. What only some tests need, it gets if that does not take minutes: the rest of a
// full control plane, kubectl and Helm.
func BuildForTests(ctx context.Context, out io.Writer) error {
	s, err := sourcesFromEnvironment()
	if err != nil {
		return err
	}
	return s.ensureForTests(ctx, log.New(out, "", 0))
}

func (s sources) ensureForTests(ctx context.Context, out *log.Logger) error {
	if err := s.ensure(ctx, minimalBinaries, slices.Concat(serverBinaries[1:], []string{"kubectl", "helm"}), out); err != nil {
		return err
	}
	if len(s.missing(serverBinaries...)) > 0 {
		return nil // kwok is of no use without them
	}
	return s.pinned.compile(ctx, s.missing("kwok"), out)
}
