//go:build unix && !linux

package child

import "syscall"

// attributes asks for nothing: only Linux can signal the command when this process dies.
func attributes() *syscall.SysProcAttr { return nil }
