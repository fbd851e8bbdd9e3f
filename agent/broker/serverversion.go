package broker

import (
	"fmt"
	"slices"
	"strings"
)

// OldestServer is the first version of nats-server that queues are tested with. docs/deploy.md names it too.
const OldestServer = "2.14.10"

// OldServer says, as a sentence with what to do about it, that the server is older than [OldestServer]; "" when it is not, or
// when there is no connection. The agent works on all the same, as far as the server permits.
func (c *Client) OldServer() string {
	version := c.wire.NC.ConnectedServerVersion()
	if !isOlderVersion(version, OldestServer) {
		return ""
	}
	return fmt.Sprintf("the NATS server has version %s, but Fairlead needs %s or later. Queues may not work until you upgrade the server", version, OldestServer)
}

// isOlderVersion compares versions such as 2.14.10 by their numbers. What follows them does not count, and a version that has no such form
// is not older than any.
func isOlderVersion(version, than string) bool {
	var a, b [3]int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &a[0], &a[1], &a[2])
	_, _ = fmt.Sscanf(than, "%d.%d.%d", &b[0], &b[1], &b[2])
	return err == nil && slices.Compare(a[:], b[:]) < 0
}
