//go:build !linux

package socket

import (
	"errors"
	"net"
)

// credentials always returns a peer with an error, because peer credentials are read only on Linux. A non-empty allow
// list therefore rejects every client, which is safer than ignoring the list.
func credentials(net.Conn) peer {
	return peer{err: errors.New("the agent can identify a connection's user only on Linux: remove allow_uids, allow_gids, publish_uids and publish_gids")}
}
