package broker

import (
	"fmt"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// OldestServer is the oldest version of nats-server that Fairlead is tested with. docs/deploy.md states it too.
const OldestServer = "2.14.10"

// OldServer returns a warning if the connected server is older than [OldestServer]. It returns "" if the server is new
// enough, or if there is no connection. The agent keeps working with an old server, as far as that server allows.
func (c *Client) OldServer() string {
	version := c.wire.NC.ConnectedServerVersion()
	if !wire.IsOlderVersion(version, OldestServer) {
		return ""
	}
	return fmt.Sprintf("the NATS server has version %s, but Fairlead needs %s or later. Queues may not work until you upgrade the server", version, OldestServer)
}

// CrashWarning returns a warning if the agent is connected to a single server that can bring deleted jobs back after one
// crash, and "" otherwise. Newer servers can do so after two crashes, but get no warning, because no release of NATS
// fixes that.
func (c *Client) CrashWarning() string {
	version := c.wire.NC.ConnectedServerVersion()
	if !wire.RevivesDeletions(version) || c.wire.NC.Current().ConnectedClusterName() != "" {
		return ""
	}
	return fmt.Sprintf("the NATS server has version %s. If it is killed, delayed jobs that were acked or cancelled can run. "+
		"Upgrade it to 2.14.11, or to 2.15.4 or later. That makes the fault rarer, because it then takes two kills", version)
}

// syncsDirectories reports whether a server of this version syncs the directories that it makes for an atomic batch.
// An unknown version counts as a new one.
func syncsDirectories(version string) bool { return !wire.IsOlderVersion(version, "2.15.4") }
