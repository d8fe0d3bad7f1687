//go:build !linux

package system

import "syscall"

// terminateWithParent does nothing: only Linux signals a child when its parent dies.
func terminateWithParent() *syscall.SysProcAttr { return nil }
