package child

import "syscall"

// attributes has the kernel send SIGTERM to the command if this process dies, since the agent dies with it.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
