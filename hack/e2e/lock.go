package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// binDir holds the programs that tests build, and the lock files.
const binDir = "../../../bin/e2e"

// lock waits for the lock with this name, and takes it. Each package of tests is a process of its
// own, so the lock is a file.
func lock(name string) (unlock func(), err error) {
	if err := os.MkdirAll(binDir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.Create(filepath.Join(binDir, name+".lock"))
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		file.Close()
		return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
	}
	return func() { file.Close() }, nil
}
