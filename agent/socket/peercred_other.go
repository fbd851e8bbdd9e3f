//go:build !linux

package socket

import (
	"errors"
	"net"
)

// credentials are read on Linux only. So lists allow nobody: one that is not looked at would be worse than none.
func credentials(net.Conn) peer {
	return peer{err: errors.New("they can be read on Linux only: remove allow_uids, publish_uids and the lists of groups")}
}
