package election

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/cache"
)

const (
	// lockDirectory belongs to the pod, so it outlasts the restart of a container. It needs no
	// volume, and is writable even if the root file system is read-only.
	lockDirectory = "/dev/shm"
	// lockFilePrefix starts the name of every lock file, whatever its Lease.
	lockFilePrefix = "steadwatch-lease-"
	// maxDirectoryEntries limits the cost of a directory that other programs fill.
	maxDirectoryEntries = 4096
	// maxDeadProcesses limits the files that no successor removes. They accumulate on a machine
	// whose tests kill processes, because each test has another API server or Lease.
	maxDeadProcesses = 256
)

// lockFile lets a later process in the same pod prove that this process is dead. The file holds the
// identity of this process, and the kernel keeps it locked until the process exits. A process that
// is only frozen keeps its lock.
type lockFile struct {
	directory string
	// prefix is the same for all processes that have the same host name, API server and Lease.
	prefix string
	id     string
	// descriptor is not an os.File, because the garbage collector would close that and so unlock
	// the file of a live process.
	descriptor int
}

func newLockFile(host, server string, lease cache.ObjectName, id string) *lockFile {
	hash := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", host, server, lease))
	return &lockFile{directory: lockDirectory, prefix: fmt.Sprintf("%s%x-", lockFilePrefix, hash[:8]), id: id}
}

func (f *lockFile) path() string { return filepath.Join(f.directory, f.prefix+f.id) }

// deadProcess describes a lock file whose process has exited.
type deadProcess struct {
	path     string
	identity string
	started  time.Time
}

// deadPredecessors returns the dead processes that have the same prefix as this one. It also
// removes the files of other dead processes, unless they are among the newest maxDeadProcesses.
func (f *lockFile) deadPredecessors() []deadProcess {
	dead := listDeadProcesses(f.directory)
	slices.SortFunc(dead, func(a, b deadProcess) int { return b.started.Compare(a.started) })
	var predecessors []deadProcess
	for n, process := range dead {
		if strings.HasPrefix(filepath.Base(process.path), f.prefix) {
			predecessors = append(predecessors, process)
		} else if n >= maxDeadProcesses {
			os.Remove(process.path)
		}
	}
	return predecessors
}

// listDeadProcesses skips whatever it cannot read, because a missed file only delays a takeover.
func listDeadProcesses(directory string) []deadProcess {
	listing, err := os.Open(directory)
	if err != nil {
		return nil
	}
	defer listing.Close()
	entries, _ := listing.ReadDir(maxDirectoryEntries)
	var dead []deadProcess
	for _, entry := range entries {
		if !entry.Type().IsRegular() || !strings.HasPrefix(entry.Name(), lockFilePrefix) {
			continue
		}
		if process, isDead := readIfDead(filepath.Join(directory, entry.Name())); isDead {
			dead = append(dead, process)
		}
	}
	return dead
}
