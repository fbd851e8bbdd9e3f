package child

import (
	"os"
	"syscall"
)

// attributes returns process attributes that make the kernel send SIGTERM to the command if this process, and thus the
// agent, dies.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }

// systemSignals returns the Linux-specific signals that are relayed to the command. It omits the real-time signals
// below 35, which C libraries reserve.
func systemSignals() []os.Signal {
	const firstRealTime, lastRealTime = 35, 64
	signals := []os.Signal{syscall.SIGPWR}
	for s := firstRealTime; s <= lastRealTime; s++ {
		signals = append(signals, syscall.Signal(s))
	}
	return signals
}
