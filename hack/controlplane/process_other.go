//go:build !linux

package controlplane

import "syscall"

// ChildAttributes are for a child process that its parent stops: they keep the terminal's Ctrl-C from it. It outlives
// a parent that is killed.
func ChildAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
