//go:build !linux

package controlplane

import "syscall"

// ChildAttributes are for a child process that should end with its parent. Only Linux guarantees that. Here the child
// stays in its parent's process group, so that Ctrl-C and a closed terminal end it too.
func ChildAttributes() *syscall.SysProcAttr { return nil }
