//go:build linux || darwin

package election

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/tools/cache"
)

func lockFileIn(directory, id string) *lockFile {
	f := newLockFile("pod", "server", testLease, id)
	f.directory = directory
	return f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyAnUnlockedFileOfAPredecessorIsProof(t *testing.T) {
	write := func(path string) error { return os.WriteFile(path, []byte("old"), 0o600) }
	writeAs := func(other *lockFile) func(*testing.T, *lockFile) error {
		return func(_ *testing.T, f *lockFile) error { return write(filepath.Join(f.directory, other.prefix+f.id)) }
	}
	for _, test := range []struct {
		name    string
		prepare func(*testing.T, *lockFile) error
		want    int
	}{
		{name: "a dead process", want: 1, prepare: func(_ *testing.T, f *lockFile) error {
			return errors.Join(f.create("old"), syscall.Close(f.descriptor))
		}},
		{name: "a live process whose garbage is collected", prepare: func(t *testing.T, f *lockFile) error {
			defer runtime.GC()
			return lockFileIn(f.directory, f.id).create("old")
		}},
		{name: "a process that has yet to lock its file", prepare: func(_ *testing.T, f *lockFile) error {
			return os.WriteFile(f.path(), nil, 0o600)
		}},
		{name: "another host", prepare: writeAs(newLockFile("other", "server", testLease, ""))},
		{name: "another API server", prepare: writeAs(newLockFile("pod", "other", testLease, ""))},
		{name: "another Lease", prepare: writeAs(newLockFile("pod", "server", cache.NewObjectName("other", "test"), ""))},
		{name: "a symbolic link", prepare: func(t *testing.T, f *lockFile) error {
			target := filepath.Join(t.TempDir(), "target")
			return errors.Join(write(target), os.Symlink(target, f.path()))
		}},
		{name: "a named pipe", prepare: func(_ *testing.T, f *lockFile) error { return syscall.Mkfifo(f.path(), 0o600) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			directory := t.TempDir()
			must(t, test.prepare(t, lockFileIn(directory, "old")))

			if got := lockFileIn(directory, "new").deadPredecessors(); len(got) != test.want {
				t.Errorf("got the dead predecessors %v, want %d", got, test.want)
			}
		})
	}
}

func TestFileOfAnotherUserIsNoProof(t *testing.T) {
	path := "/etc/passwd" // a regular file of root that every user can read, and that nobody has locked
	if os.Geteuid() == 0 {
		path = filepath.Join(t.TempDir(), "file")
		must(t, errors.Join(os.WriteFile(path, []byte("old"), 0o644), os.Chown(path, 1234, 1234)))
	}

	if _, isDead := readIfDead(path); isDead {
		t.Errorf("got a dead process for %s, want none", path)
	}
}

func TestFilesOfKilledProcessesDoNotAccumulate(t *testing.T) {
	directory := t.TempDir()
	backdate := func(path string, hours int) {
		must(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Duration(hours)*time.Hour)))
	}
	wantKept := map[string]bool{}
	write := func(name string, hours int, isKept bool) {
		path := filepath.Join(directory, name)
		must(t, os.WriteFile(path, []byte("identity"), 0o600))
		backdate(path, hours)
		wantKept[path] = isKept
	}
	for n := range maxDeadProcesses + 10 {
		write(fmt.Sprint(lockFilePrefix, "other-", n), n, n < maxDeadProcesses)
	}
	f := lockFileIn(directory, "new")
	write(f.prefix+"predecessor", 1000, true)
	write("unrelated", 1000, true)
	live := newLockFile("pod", "other", testLease, "live")
	live.directory = directory
	must(t, live.create("live"))
	defer live.remove()
	backdate(live.path(), 1000)
	wantKept[live.path()] = true

	f.deadPredecessors()

	for path, want := range wantKept {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: got the error %v, want that it is kept to be %t", filepath.Base(path), err, want)
		}
	}
}
