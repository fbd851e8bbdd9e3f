//go:build unix && !linux

package child

import (
	"os"
	"syscall"
)

// attributes asks for nothing: only Linux can signal the command when this process dies.
func attributes() *syscall.SysProcAttr { return nil }

// systemSignals returns no further signals to pass on.
func systemSignals() []os.Signal { return nil }
