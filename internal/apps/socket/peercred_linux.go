package socket

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// credentials returns the user and group ids that the client process had when it connected. If they cannot be read, the
// result's err is set.
func credentials(c net.Conn) (p peer) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return peer{err: errors.New("the connection does not use a Unix socket")}
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return peer{err: err}
	}
	err = raw.Control(func(fd uintptr) {
		var cred *unix.Ucred
		if cred, p.err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); p.err == nil {
			p.uid, p.gid = cred.Uid, cred.Gid
		}
	})
	if err != nil {
		return peer{err: err}
	}
	return p
}
