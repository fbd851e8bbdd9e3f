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
// crash, and "" otherwise. A dev agent gets none, because it keeps no jobs. Newer servers can do so after two crashes,
// but get no warning, because no release of NATS fixes that.
func (c *Client) CrashWarning() string {
	const fault = "If it is killed, delayed jobs that were acked or cancelled can run"
	switch version := c.wire.NC.ConnectedServerVersion(); {
	case !wire.RevivesDeletions(version) || c.wire.NC.Current().ConnectedClusterName() != "" || c.isDev:
		return ""
	case c.server != nil:
		return fmt.Sprintf(`this agent was built from source, and embeds nats-server %s. %s. Install a package of Fairlead, or build it with "make released"`, version, fault)
	default:
		return fmt.Sprintf("the NATS server has version %s. %s. Upgrade it to 2.14.11, or to 2.15.4 or later. "+
			"That makes the fault rarer, because it then takes two kills", version, fault)
	}
}

// syncsDirectories reports whether a server of this version syncs the directories that it makes for an atomic batch.
// An unknown version counts as a new one.
func syncsDirectories(version string) bool { return !wire.IsOlderVersion(version, "2.15.4") }
