package group

import (
	"strings"
	"time"
)

// HeartbeatKeys matches the bucket's keys of all heartbeats.
const HeartbeatKeys = heartbeatPrefix + ">"

// IsPresence reports whether a key of the bucket only says which agents are running.
func IsPresence(key string) bool { return key == digestKey || strings.HasPrefix(key, heartbeatPrefix) }

// Beating returns the agent that wrote a heartbeat, and the time between its heartbeats. Both are zero if the record cannot be read.
func Beating(value []byte) (agent string, interval time.Duration) {
	h := decodeHeartbeat(value)
	return h.Agent, time.Duration(h.IntervalMS) * time.Millisecond
}
