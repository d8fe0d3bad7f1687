//go:build linux || darwin

package election

import (
	"fmt"
	"io"
	"os"
	"syscall"
)

// maxIdentityBytes is more than the length of a host name and a UUID.
const maxIdentityBytes = 512

// create creates and locks the file, and then writes identity to it. Because of this order, a file
// that is neither empty nor locked belongs to a dead process.
func (f *lockFile) create(identity string) error {
	var err error
	f.descriptor, err = syscall.Open(f.path(), syscall.O_WRONLY|syscall.O_CREAT|syscall.O_EXCL|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return fmt.Errorf("create %s: %w", f.path(), err)
	}
	if err := syscall.Flock(f.descriptor, syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.remove()
		return fmt.Errorf("lock %s: %w", f.path(), err)
	}
	if _, err := syscall.Write(f.descriptor, []byte(identity)); err != nil {
		f.remove()
		return fmt.Errorf("write %s: %w", f.path(), err)
	}
	return nil
}

// remove removes and unlocks the file that create has created.
func (f *lockFile) remove() {
	os.Remove(f.path())
	syscall.Close(f.descriptor)
}

// readIfDead reads a lock file if its process is dead. It trusts only the regular files of this
// user, because every user can write to the directory.
func readIfDead(path string) (_ deadProcess, isDead bool) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return deadProcess{}, false
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return deadProcess{}, false
	}
	// The process of an empty file might be about to lock it. The lock here is shared, so that two
	// readers do not take each other for the file's process.
	if info.Size() == 0 || syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) != nil {
		return deadProcess{}, false
	}
	identity, err := io.ReadAll(io.LimitReader(file, maxIdentityBytes))
	return deadProcess{path: path, identity: string(identity), started: info.ModTime()}, err == nil
}
