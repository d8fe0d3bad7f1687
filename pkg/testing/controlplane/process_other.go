//go:build !linux

package controlplane

import "syscall"

// ChildAttributes returns the attributes for a child process that should exit together with its
// parent. Only Linux can guarantee this, so on other systems it returns nil. The child then stays
// in its parent's process group, so that Ctrl-C or closing the terminal also stops the child.
func ChildAttributes() *syscall.SysProcAttr { return nil }
