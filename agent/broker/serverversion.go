package broker

import (
	"fmt"
	"slices"
	"strings"
)

// OldestServer is the oldest version of nats-server that Fairlead is tested with. docs/deploy.md states it too.
const OldestServer = "2.14.10"

// OldServer returns a warning if the connected server is older than [OldestServer]. It returns "" if the server is new
// enough, or if there is no connection. The agent keeps working with an old server, as far as that server allows.
func (c *Client) OldServer() string {
	version := c.wire.NC.ConnectedServerVersion()
	if !isOlderVersion(version, OldestServer) {
		return ""
	}
	return fmt.Sprintf("the NATS server has version %s, but Fairlead needs %s or later. Queues may not work until you upgrade the server", version, OldestServer)
}

// syncsDirectories reports whether a server of this version syncs the directories that it makes for an atomic batch.
// An unknown version counts as a new one.
func syncsDirectories(version string) bool { return !isOlderVersion(version, "2.15.4") }

// isOlderVersion reports whether the first version is older than the second. It compares the three numbers of a version
// such as 2.14.10, and ignores any suffix. It returns false if the first version does not have that form.
func isOlderVersion(version, than string) bool {
	var a, b [3]int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &a[0], &a[1], &a[2])
	_, _ = fmt.Sscanf(than, "%d.%d.%d", &b[0], &b[1], &b[2])
	return err == nil && slices.Compare(a[:], b[:]) < 0
}
