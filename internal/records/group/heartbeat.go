package group

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// heartbeat is the record that each agent writes periodically, to announce that it is alive and what it serves.
type heartbeat struct {
	Agent string `json:"agent"`
	Boot  string `json:"boot"`
	// Born is the revision of the first heartbeat of this run of the agent. It is 0 in that first heartbeat. If two
	// agents have the same id, the one with the higher Born gives way.
	Born        uint64           `json:"born,omitempty"`
	Capsules    []Capsule        `json:"capsules"`
	Definitions map[string]stamp `json:"definitions"`
	IntervalMS  int64            `json:"interval_ms"`
	Relays      bool             `json:"relays,omitempty"` // the agent can act as the relay
}

// stamp identifies a queue's definition by its revision and the hash of its settings.
type stamp struct {
	Revision int64  `json:"revision"`
	Hash     string `json:"hash"`
}

func stampOf(q config.Queue) stamp { return stamp{Revision: q.Revision, Hash: q.Hash()} }

// decodeHeartbeat parses a heartbeat record. For an unreadable record, it returns an empty heartbeat with no capsules
// and no definitions.
func decodeHeartbeat(value []byte) heartbeat {
	var h heartbeat
	if err := json.Unmarshal(value, &h); err != nil {
		return heartbeat{}
	}
	return h
}

// same reports whether two heartbeats have the same content, apart from the Born field. It is used to recognize a
// heartbeat that only repeats the previous one, as most do.
func (h heartbeat) same(other heartbeat) bool {
	h.Born = other.Born
	return reflect.DeepEqual(h, other)
}

// runHeartbeats writes this agent's heartbeats until ctx ends, or until another agent turns out to have the same id.
//
// It writes one in every interval, soon after the heartbeat's content changes, and when a peer is about to count as
// gone. It does not wait for one write before it starts the next. After each successful write, it checks which peers
// are gone and which queue definitions to replace.
func (g *Group) runHeartbeats(ctx context.Context) {
	var gone time.Time // when the next peer may go stale
	for next := true; next; next = sleep(ctx, nil, minHeartbeatGap) && sleep(ctx, g.heartbeatDue, min(g.cfg.Interval-minHeartbeatGap-jitter(g.cfg.Interval/10), time.Until(gone))) {
		g.mu.Lock()
		if g.duplicate != nil {
			g.mu.Unlock()
			return
		}
		h := heartbeat{
			Agent: g.cfg.Agent, Boot: g.cfg.Boot, Born: g.born, Capsules: g.capsules, Definitions: map[string]stamp{},
			IntervalMS: g.cfg.Interval.Milliseconds(), Relays: true,
		}
		for _, o := range g.own {
			h.Definitions[o.Name] = o.stamp
		}
		value, _ := json.Marshal(h) // cannot fail: strings and numbers
		began, generation := time.Now(), g.generation
		gone = began.Add(time.Hour)
		for _, p := range g.peers { // order does not matter for a minimum
			if at := g.staleAtLocked(p); p.live && at.After(began) && at.Before(gone) {
				gone = at
			}
		}
		g.wrote = true
		g.mu.Unlock()
		g.work.Go(func() {
			_, err := g.bucket.PutFor(ctx, g.key, value, heartbeatTTL)
			if g.recordBucketResult(ctx, err); err == nil {
				err = g.review(ctx, began, generation)
			}
			if err != nil && sleep(ctx, nil, g.backoff()) {
				loop.Signal(g.heartbeatDue)
			}
		})
	}
}

// recordChanged is the bucket's callback for heartbeat and definition records. It updates the group's copy of the
// record.
func (g *Group) recordChanged(e bucket.Entry) {
	g.mu.Lock()
	defer g.mu.Unlock()
	queue, isDefinition := strings.CutPrefix(e.Key, definitionPrefix)
	switch {
	case e.Key == g.key:
		g.ownRecordChangedLocked(e)
	case isDefinition:
		if delete(g.inForce, queue); !e.Deleted {
			g.inForce[queue] = g.assembleLocked(queue, decodeDefinition(queue, e.Value, e.Revision))
		}
		g.changedLocked()
	default:
		g.peerChangedLocked(e)
	}
}

// peerChangedLocked updates what this agent knows about a peer from the peer's heartbeat record. The record comes
// either directly from the bucket, or from another agent's summary of all heartbeats.
func (g *Group) peerChangedLocked(e bucket.Entry) {
	old, checksum := g.peers[e.Key], checksumOf(e)
	if old != nil && !e.Deleted {
		if old.revision == e.Revision && (!old.live || old.checksum == checksum) {
			return // a digest has already delivered this revision
		}
		if old.live && old.checksum == checksum {
			old.changed, old.revision = time.Now(), e.Revision
			return
		}
	}
	g.recordChangeLocked(changeOf(e))
	if delete(g.peers, e.Key); !e.Deleted {
		now := &peer{heartbeat: decodeHeartbeat(e.Value), changed: time.Now(), live: true, revision: e.Revision, checksum: checksum}
		g.peers[e.Key] = now
		if old != nil && old.live && old.heartbeat.same(now.heartbeat) {
			return
		}
	}
	g.changedLocked()
}

// changedLocked wakes the listeners after a change of the peers or of the queue definitions that all agents share. If
// this agent should now replace one of those definitions with its own, changedLocked also triggers a heartbeat, because
// the replacement happens after the next heartbeat is stored.
func (g *Group) changedLocked() {
	if len(g.replacementsLocked()) > 0 {
		loop.Signal(g.heartbeatDue) // the review after the heartbeat does the replacement
	}
	loop.Signal(g.notifyDue)
}

// ownRecordChangedLocked handles a change of the heartbeat record under this agent's id. The writer can be this
// process, a crashed predecessor, or another agent that wrongly has the same id. If that other agent started first,
// this agent reports [ErrDuplicateAgent] and stops writing.
func (g *Group) ownRecordChangedLocked(e bucket.Entry) {
	if checksum := checksumOf(e); checksum != g.relay.ownChecksum {
		g.relay.ownChecksum = checksum
		g.recordChangeLocked(changeOf(e))
	}
	h := decodeHeartbeat(e.Value)
	g.foreign = !e.Deleted && h.Boot != g.cfg.Boot
	switch {
	case !g.foreign && !e.Deleted:
		if g.born == 0 {
			g.born = e.Revision
		}
	case g.foreign && h.Born > 0 && g.born > h.Born && e.Revision > g.born:
		// A record from before this agent's first heartbeat proves nothing, because its writer may have crashed. A
		// later record proves that the writer is alive. Only the agent that started later gives way, so one of the two
		// keeps running.
		if g.duplicate == nil {
			g.duplicate = fmt.Errorf("%w: an agent with the id %q is already running. "+
				"Give this agent a different agent.id, or stop the other agent", ErrDuplicateAgent, g.cfg.Agent)
			g.answerStart()
			g.cfg.Duplicate(g.duplicate)
		}
	default:
		loop.Signal(g.heartbeatDue) // the record was overwritten or deleted, so restore it
	}
}

// deleteHeartbeat deletes this agent's heartbeat, with retries. It does nothing if none was written, or if another
// process has overwritten it.
func (g *Group) deleteHeartbeat(ctx context.Context) error {
	g.mu.Lock()
	leave := g.wrote && !g.foreign
	g.mu.Unlock()
	if !leave {
		return nil
	}
	for try := 1; ; try++ {
		err := g.bucket.Delete(ctx, g.key)
		if err == nil {
			return nil
		}
		if try == deleteAttempts || !sleep(ctx, nil, g.backoff()) {
			return fmt.Errorf("%w: %w", ErrHeartbeatLeft, err)
		}
	}
}
