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
	minimal = []string{"etcd", "kube-apiserver"}
	full    = append(minimal, "kube-controller-manager", "kube-scheduler", "kwok")
)

// findBinaries returns the path of each program. With build it gets the missing
// ones into the cache.
func findBinaries(ctx context.Context, names []string, build bool, out io.Writer) (map[string]string, error) {
	r, err := pinnedRelease()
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
	case err != nil:
		return nil, err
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

// find returns the path of a program in the first folder that has it.
func find(name string, folders ...string) string {
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if _, err := os.Stat(path); folder != "" && err == nil {
			return path
		}
	}
	return ""
}

// Build gets programs, unless they are there, and returns their paths. Without
// names they are those that Config.Full needs.
func Build(ctx context.Context, out io.Writer, names ...string) (paths []string, err error) {
	if len(names) == 0 {
		names = full
	}
	found, err := findBinaries(ctx, names, true, out)
	return slices.Sorted(maps.Values(found)), err
}
