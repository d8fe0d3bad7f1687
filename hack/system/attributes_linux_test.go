package system

import "syscall"

// terminateWithParent has a child receive SIGTERM when this process dies. Unlike SIGKILL, crun can forward that.
func terminateWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
}
