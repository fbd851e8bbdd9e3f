package child

import (
	"os"
	"syscall"
)

// attributes has the kernel send SIGTERM to the command if this process dies, since the agent dies with it.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }

// systemSignals returns the signals to pass on that only Linux has. The C libraries keep the real-time signals below 35 for themselves.
func systemSignals() []os.Signal {
	const firstRealTime, lastRealTime = 35, 64
	signals := []os.Signal{syscall.SIGPWR}
	for s := firstRealTime; s <= lastRealTime; s++ {
		signals = append(signals, syscall.Signal(s))
	}
	return signals
}
