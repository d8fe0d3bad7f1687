package controlplane

import "syscall"

// ChildAttributes returns the attributes for a child process that should exit together with its
// parent. The child gets its own process group, so that Ctrl-C reaches only the parent.
//
// The kernel kills the child when the OS thread that started it exits. Go normally keeps its
// threads until the process exits. The exception is a goroutine that returns while it is locked to
// its thread.
func ChildAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
