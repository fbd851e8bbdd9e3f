package group

import (
	"strings"
	"time"
)

// HeartbeatKeys is the wildcard pattern that matches the keys of all heartbeats in the bucket.
const HeartbeatKeys = heartbeatPrefix + ">"

// IsPresence reports whether a bucket key belongs to a record that only says which agents are running. Those records
// are the agents' heartbeats and the summary of all heartbeats.
func IsPresence(key string) bool { return key == digestKey || strings.HasPrefix(key, heartbeatPrefix) }

// Beating parses a heartbeat record, and returns the id of the agent that wrote it and that agent's heartbeat interval.
// Both are zero if the record cannot be read.
func Beating(value []byte) (agent string, interval time.Duration) {
	h := decodeHeartbeat(value)
	return h.Agent, time.Duration(h.IntervalMS) * time.Millisecond
}
