package group

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

const (
	// digestKey is the key of the record in which the relay agent summarizes all heartbeats for the other agents.
	digestKey = "peers"
	// changeRepeats is the number of digests in which each change is included. The bucket keeps only the latest digest,
	// so a slow watcher can miss one.
	changeRepeats = 3
	// digestBytes limits the total size of the changes in one digest.
	digestBytes = 32 << 10
	// changeOverhead is the approximate encoded size of a change, excluding its key and value.
	changeOverhead = 64
)

// digest is a summary of all agents' heartbeats. One agent, called the relay, writes it so that the other agents need
// not watch every heartbeat. While nothing changes in the fleet, the digest lists no changes and has a constant size.
type digest struct {
	Relay      string   `json:"relay"`    // the key of the relay's heartbeat
	Standbys   []string `json:"standbys"` // the heartbeat keys of the agents that are ready to take over
	IntervalMS int64    `json:"interval_ms"`
	Checksum   uint64   `json:"checksum,string"` // covers all live heartbeats
	Changes    []change `json:"changes,omitempty"`
}

func (d digest) interval() time.Duration {
	return time.Duration(min(d.IntervalMS, maxPeerInterval.Milliseconds())) * time.Millisecond
}

// change is one entry in the summary of all heartbeats (the digest). It reports that an agent's heartbeat has new
// content, has gone stale, or was deleted.
type change struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
	Value    []byte `json:"value,omitempty"`
	Stale    bool   `json:"stale,omitempty"`
	Deleted  bool   `json:"deleted,omitempty"`

	seen time.Time
	sent int
}

// checksumOf returns the checksum of a heartbeat record, or 0 if the record is deleted. It hashes the raw bytes instead
// of the parsed fields, so that all versions of Fairlead get the same result even if they know different fields.
func checksumOf(e bucket.Entry) uint64 {
	if e.Deleted {
		return 0
	}
	sum := sha256.Sum256(append([]byte(e.Key), e.Value...))
	return binary.BigEndian.Uint64(sum[:])
}

// fleetLocked returns the number of live agents, this one included, and the checksum of their heartbeats.
func (g *Group) fleetLocked() (size int, checksum uint64) {
	size, checksum = 1, g.relay.ownChecksum
	for _, p := range g.peers { // order does not matter for a count or an XOR
		if p.live {
			size++
			checksum ^= p.checksum
		}
	}
	return size, checksum
}

// recordChangeLocked remembers that a heartbeat has changed, so that this agent can report the change if it is or
// becomes the relay. The relay is the agent that summarizes all heartbeats for the others. The change is saved only
// while this agent watches all heartbeats itself.
func (g *Group) recordChangeLocked(c change) {
	if g.relay.seesAll {
		c.seen = time.Now()
		g.relay.changes[c.Key] = &c
	}
	loop.Signal(g.relay.due)
}

func changeOf(e bucket.Entry) change {
	return change{Key: e.Key, Revision: e.Revision, Value: e.Value, Deleted: e.Deleted}
}

// buildDigestLocked encodes the next digest, which is the summary of all heartbeats for the other agents. Each change
// is repeated in several digests, and those that were sent least often come first. Changes that do not fit are left for
// a later digest.
func (g *Group) buildDigestLocked() []byte {
	d := digest{Relay: g.key, IntervalMS: g.cfg.Interval.Milliseconds()}
	_, d.Checksum = g.fleetLocked()
	for _, key := range slices.Concat(g.relay.last.Standbys, slices.Sorted(maps.Keys(g.peers))) {
		if p := g.peers[key]; len(d.Standbys) < standbys && p != nil && p.live && p.heartbeat.Relays && !slices.Contains(d.Standbys, key) {
			d.Standbys = append(d.Standbys, key)
		}
	}
	bytes := 0
	for _, c := range slices.SortedFunc(maps.Values(g.relay.changes), func(a, b *change) int {
		return cmp.Or(cmp.Compare(a.sent, b.sent), cmp.Compare(a.Revision, b.Revision))
	}) {
		if bytes > digestBytes {
			loop.Signal(g.relay.due)
			break
		}
		bytes += len(c.Key) + len(c.Value) + changeOverhead
		d.Changes = append(d.Changes, *c)
		c.sent++
	}
	value, _ := json.Marshal(d) // cannot fail: strings, bytes and numbers
	return value
}

// digestChanged is called when the digest in the bucket changes. The digest is one agent's summary of all heartbeats.
//
// If this agent relies on digests instead of watching all heartbeats, it applies the listed changes. If its checksum of
// all heartbeats then equals the digest's, it treats the digest as a fresh heartbeat from every live peer.
func (g *Group) digestChanged(e bucket.Entry) {
	if e.Key != digestKey {
		return
	}
	var d digest
	if e.Deleted {
		e.Revision = 0
	} else if json.Unmarshal(e.Value, &d) != nil {
		d = digest{} // an empty digest names no relay, so another agent takes over
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &g.relay
	r.last, r.revision, r.receivedAt = d, e.Revision, time.Now()
	loop.Signal(r.due)
	if r.following {
		for _, c := range d.Changes {
			g.applyRelayedLocked(c)
		}
	}
	if _, checksum := g.fleetLocked(); checksum != d.Checksum {
		return
	}
	r.agreedAt = r.receivedAt
	for _, p := range g.peers { // order does not matter
		if p.live && r.following {
			p.changed = r.receivedAt
		}
	}
}

// applyRelayedLocked updates what this agent knows about a peer, from a change in another agent's summary of all
// heartbeats. It ignores the change if this agent already has a newer revision of that peer's heartbeat.
func (g *Group) applyRelayedLocked(c change) {
	p := g.peers[c.Key]
	switch {
	case c.Key == g.key, p != nil && p.revision > c.Revision, p == nil && c.Deleted:
	case !c.Stale:
		g.peerChangedLocked(bucket.Entry{Key: c.Key, Value: c.Value, Revision: c.Revision, Deleted: c.Deleted})
	case p != nil && p.live:
		p.live, p.revision = false, c.Revision
		g.changedLocked()
	}
}
