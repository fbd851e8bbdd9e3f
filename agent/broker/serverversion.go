package broker

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/broker/internal/natsversion"
)

// OldestServer is the oldest version of nats-server that Fairlead is tested with. docs/deploy.md states it too.
const OldestServer = "2.14.10"

// OldServer returns a warning if the connected server is older than [OldestServer]. It returns "" if the server is new
// enough, or if there is no connection. The agent keeps working with an old server, as far as that server allows.
func (c *Client) OldServer() string {
	version := c.wire.NC.ConnectedServerVersion()
	if !natsversion.IsOlder(version, OldestServer) {
		return ""
	}
	return fmt.Sprintf("the NATS server has version %s, but Fairlead needs %s or later. Queues may not work until you upgrade the server", version, OldestServer)
}

// syncsDirectories reports whether a server of this version syncs the directories that it makes for an atomic batch.
// An unknown version counts as a new one.
func syncsDirectories(version string) bool { return !natsversion.IsOlder(version, "2.15.4") }
