package controlplane

import "syscall"

// ChildAttributes are for a child process that its parent stops: they keep the terminal's Ctrl-C from it. On Linux the
// kernel also kills it when the thread that started it ends. Go ends threads with the process, except when a goroutine
// that is locked to one returns.
func ChildAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
