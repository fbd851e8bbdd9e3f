package group

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
)

// heartbeat is the record of one agent.
type heartbeat struct {
	Agent string `json:"agent"`
	Boot  string `json:"boot"`
	// Born is the revision of the first heartbeat of this boot, 0 in the first one itself. Of two agents with one id the
	// one that was born later gives way.
	Born        uint64           `json:"born,omitempty"`
	Capsules    []Capsule        `json:"capsules"`
	Definitions map[string]stamp `json:"definitions"`
	IntervalMS  int64            `json:"interval_ms"`
	Relays      bool             `json:"relays,omitempty"`    // it can take over as the relay
	Schedules   bool             `json:"schedules,omitempty"` // as a leader, it runs the schedules that were set through the API
}

// stamp identifies a definition.
type stamp struct {
	Revision int64  `json:"revision"`
	Hash     string `json:"hash"`
}

func stampOf(q config.Queue) stamp { return stamp{Revision: q.Revision, Hash: q.Hash()} }

// decodeHeartbeat reads a record. What cannot be read is an agent that serves nothing and carries nothing.
func decodeHeartbeat(value []byte) heartbeat {
	var h heartbeat
	if err := json.Unmarshal(value, &h); err != nil {
		return heartbeat{}
	}
	return h
}

// same reports whether two heartbeats have the same content: most only say "still here".
func (h heartbeat) same(other heartbeat) bool {
	h.Born = other.Born
	return reflect.DeepEqual(h, other)
}

// runHeartbeats writes heartbeats until ctx ends: every interval, soon after something in them has changed, and when a peer may be gone.
// It waits for no outcome before it writes the next one.
func (g *Group) runHeartbeats(ctx context.Context) {
	var gone time.Time // when the next peer may be
	for next := true; next; next = sleep(ctx, nil, minHeartbeatGap) && sleep(ctx, g.heartbeatDue, min(g.cfg.Interval-minHeartbeatGap-jitter(g.cfg.Interval/10), time.Until(gone))) {
		g.mu.Lock()
		if g.duplicate != nil {
			g.mu.Unlock()
			return
		}
		h := heartbeat{
			Agent: g.cfg.Agent, Boot: g.cfg.Boot, Born: g.born, Capsules: g.capsules, Definitions: map[string]stamp{},
			IntervalMS: g.cfg.Interval.Milliseconds(), Relays: true, Schedules: true,
		}
		for _, o := range g.own {
			h.Definitions[o.Name] = o.stamp
		}
		value, _ := json.Marshal(h) // cannot fail: strings and numbers
		began, generation := time.Now(), g.generation
		gone = began.Add(time.Hour)
		for _, p := range g.peers { // the earliest does not depend on the order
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

// recordChanged takes a record from the bucket's goroutine.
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

// peerChangedLocked takes another agent's heartbeat, watched or relayed.
func (g *Group) peerChangedLocked(e bucket.Entry) {
	old, checksum := g.peers[e.Key], checksumOf(e)
	if old != nil && !e.Deleted {
		if old.revision == e.Revision && (!old.live || old.checksum == checksum) {
			return // known from a digest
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

// changedLocked acts on a change of the peers or of the definitions in force.
func (g *Group) changedLocked() {
	if len(g.replacementsLocked()) > 0 {
		loop.Signal(g.heartbeatDue) // a review follows it
	}
	loop.Signal(g.notifyDue)
}

// ownRecordChangedLocked takes a record under this agent's own id: its own, one that a crashed predecessor left, or one of another agent
// that wrongly has the same id.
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
		// A record that was there before this agent's first one proves nothing: its author may have crashed. One that came
		// later does, and the later born of the two gives way, so that not both do.
		if g.duplicate == nil {
			g.duplicate = fmt.Errorf("%w: an agent with the id %q is already running. "+
				"Give this agent a different agent.id, or stop the other agent", ErrDuplicateAgent, g.cfg.Agent)
			g.answerStart()
			g.cfg.Duplicate(g.duplicate)
		}
	default:
		loop.Signal(g.heartbeatDue) // nobody else may write or delete it: write it again
	}
}

// deleteHeartbeat deletes this agent's heartbeat, unless it is another agent's by now.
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
