package controlplane

import "syscall"

// ChildAttributes are for a child process that should end with its parent. The child gets its own process group, so
// that Ctrl-C reaches only the parent, and the kernel kills it when the thread that started it ends. Go ends threads
// with the process, except when a goroutine that is locked to one returns.
func ChildAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
