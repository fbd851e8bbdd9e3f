//go:build unix && !linux

package child

import (
	"os"
	"syscall"
)

// attributes returns nil, because only Linux can signal the command when this process dies.
func attributes() *syscall.SysProcAttr { return nil }

// systemSignals returns nil, because there are no platform-specific signals to relay outside Linux.
func systemSignals() []os.Signal { return nil }
