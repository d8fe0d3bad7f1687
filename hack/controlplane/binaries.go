package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ErrNoBinaries means that programs of the control plane are missing, and that
// Config.Build is not set.
var ErrNoBinaries = errors.New("the control plane has not been built")

var (
	minimalPrograms = []string{"etcd", "kube-apiserver"}
	fullPrograms    = []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kwok"}
)

// findBinaries returns the path of each program. If build is set, it downloads
// or compiles the missing ones into the cache.
func findBinaries(ctx context.Context, names []string, build bool, out io.Writer) (map[string]string, error) {
	r, releaseErr := pinnedRelease() // the error matters only if KUBEBUILDER_ASSETS lacks a program
	found := map[string]string{}
	var missing []string
	for _, name := range names {
		if path := find(name, os.Getenv("KUBEBUILDER_ASSETS"), r.cache); path != "" {
			found[name] = path
		} else {
			missing = append(missing, name)
		}
	}
	switch {
	case len(missing) == 0:
		return found, nil
	case releaseErr != nil:
		return nil, releaseErr
	case !build:
		return nil, fmt.Errorf("%w: no %s in %s: run \"go run %s build %s\"", ErrNoBinaries, strings.Join(missing, ", "), r.cache,
			"github.com/steadwatch/steadwatch/hack/controlplane/cmd/controlplane", strings.Join(missing, " "))
	}
	if err := r.get(ctx, missing, out); err != nil {
		return nil, err
	}
	for _, name := range missing {
		found[name] = filepath.Join(r.cache, name)
	}
	return found, nil
}

// find returns the path of a program in the first folder that has it, or "".
func find(name string, folders ...string) string {
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if _, err := os.Stat(path); folder != "" && err == nil {
			return path
		}
	}
	return ""
}

// Build downloads or compiles those of the named programs that are missing, and
// returns the paths of all. The default is the programs that Config.Full needs.
func Build(ctx context.Context, out io.Writer, names ...string) (paths []string, err error) {
	if len(names) == 0 {
		names = fullPrograms
	}
	found, err := findBinaries(ctx, names, true, out)
	return slices.Sorted(maps.Values(found)), err
}
