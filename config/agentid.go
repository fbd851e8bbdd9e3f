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

// sanitizeAgentID turns a pod's or host's name into an id that is one token of a NATS subject: peers
// watch hb.*.*, and would miss the heartbeats of an id with a dot. Dots become underscores,
// which DNS names lack, so different pods keep different ids. A long name ends in its hash.
func sanitizeAgentID(name string) string {
	id := strings.ReplaceAll(name, ".", "_")
	if len(id) <= maxAgentID {
		return id
	}
	sum := sha256.Sum256([]byte(name))
	suffix := fmt.Sprintf("_%x", sum[:idHashLength])
	return id[:maxAgentID-len(suffix)] + suffix
}
