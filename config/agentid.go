package config

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

const (
	maxAgentID   = 128
	idHashLength = 6 // bytes
)

// sanitizeAgentID converts a pod or host name to an agent id that is a single NATS subject token. Peers watch hb.*.*,
// so they would miss the heartbeats of an id that contains a dot.
//
// Dots become underscores, which DNS names never contain, so different pods keep different ids. A name that is too long
// is truncated and gets a hash as its suffix.
func sanitizeAgentID(name string) string {
	id := strings.ReplaceAll(name, ".", "_")
	if len(id) <= maxAgentID {
		return id
	}
	sum := sha256.Sum256([]byte(name))
	suffix := fmt.Sprintf("_%x", sum[:idHashLength])
	return id[:maxAgentID-len(suffix)] + suffix
}
