package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/loop"
)

const (
	// smallFleet is the largest number of agents for which relaying heartbeats saves no traffic. Such a fleet has no
	// relay.
	smallFleet = 4
	// standbys is the number of agents besides the relay that watch all heartbeats, so that they can take over.
	standbys = 2
	// followerTimeoutIntervals is how many of the relay's intervals a follower waits for a digest with a matching
	// checksum, before it watches all heartbeats again. A standby takes over in half that time.
	followerTimeoutIntervals = 3
	// relayChecks is how many times per interval an idle agent checks whether to relay, follow or watch.
	relayChecks = 4
)

// relay holds this agent's state in the relaying of heartbeats, in which one agent summarizes all heartbeats in a
// digest for the others. The group's mutex guards it.
type relay struct {
	due chan struct{} // wakes runRelay

	following bool // the agent relies on digests, and may not be watching other heartbeats
	seesAll   bool // the agent watches all heartbeats, and has caught up

	last       digest
	revision   uint64    // the revision of last, for compare-and-set
	receivedAt time.Time // when last arrived
	agreedAt   time.Time // when a digest last matched this agent's checksum

	ownChecksum uint64
	changes     map[string]*change // recent heartbeat changes, by key
}

// runRelay switches this agent between following the relay's digests and watching all heartbeats. While this agent is
// the relay, it also writes the digests. It returns when ctx ends.
func (g *Group) runRelay(ctx context.Context) {
	for failing := false; sleep(ctx, g.relay.due, g.cfg.Interval/relayChecks); {
		g.chooseWatch()
		value, revision := g.nextDigest()
		if value == nil {
			continue
		}
		_, err := g.bucket.Swap(ctx, digestKey, value, revision)
		failed := err != nil && !errors.Is(err, bucket.ErrConflict) && ctx.Err() == nil
		if failed && !failing {
			g.log.Warn("heartbeats cannot be relayed; trying again", "error", err)
		}
		failing = failed
		pause := minHeartbeatGap
		if err != nil {
			pause = g.backoff()
		}
		sleep(ctx, nil, pause)
	}
}

// chooseWatch decides whether this agent watches all heartbeats or relies on the relay's digests, and changes the
// bucket's watch to match. It sets the following flag before it narrows the watch, and clears the flag only after it
// has widened the watch. No review can therefore rely on heartbeats that were not being watched.
func (g *Group) chooseWatch() {
	g.mu.Lock()
	was, follow := g.relay.following, g.mayFollowLocked()
	if follow {
		g.relay.following, g.relay.seesAll = true, false
	}
	g.mu.Unlock()
	switch {
	case follow && !was:
		g.bucket.SkipSiblings(g.key)
	case was && !follow:
		g.bucket.SkipSiblings("")
		g.mu.Lock()
		g.relay.following = false
		g.generation++ // heartbeats in flight do not prove that the new watch has caught up
		g.mu.Unlock()
		loop.Signal(g.heartbeatDue)
	}
}

// mayFollowLocked reports whether this agent may rely on the relay's digests instead of watching all heartbeats. It may
// not in a small fleet, as the relay or a standby, or without a recent digest that matches its checksum. Nor may an
// agent that is about to replace a definition, because it must have seen every heartbeat.
func (g *Group) mayFollowLocked() bool {
	r := &g.relay
	size, _ := g.fleetLocked()
	if size <= smallFleet || r.last.Relay == g.key || slices.Contains(r.last.Standbys, g.key) || len(g.replacementsLocked()) > 0 {
		return false
	}
	if !r.following {
		return g.decided && r.seesAll && r.agreedAt.Equal(r.receivedAt) && time.Since(r.agreedAt) < r.last.interval()/2
	}
	return g.usableAt.Sub(r.agreedAt) < followerTimeoutIntervals*r.last.interval() // time without a usable bucket does not count
}

// nextDigest returns the digest that this agent should write now, and the revision of the digest that it replaces. It
// returns nil if none is due. An agent that is not the relay gets a digest only to take over from a relay that is gone
// or silent.
func (g *Group) nextDigest() (value []byte, revision uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &g.relay
	keep := (followerTimeoutIntervals + 1) * max(g.cfg.Interval, r.last.interval())
	maps.DeleteFunc(r.changes, func(_ string, c *change) bool { return c.sent >= changeRepeats || time.Since(c.seen) > keep })
	size, _ := g.fleetLocked()
	silence := time.Since(r.receivedAt)
	// Changes that make the fleet small are still sent, because they tell the followers to watch all heartbeats again.
	needed := size > smallFleet || len(r.changes) > 0 && silence < keep
	if !needed || !r.seesAll || g.duplicate != nil {
		return nil, 0
	}
	var due bool
	if r.last.Relay == g.key {
		unsent := slices.ContainsFunc(slices.Collect(maps.Values(r.changes)), func(c *change) bool { return c.sent == 0 })
		due = unsent || silence >= g.cfg.Interval-g.cfg.Interval/relayChecks
	} else {
		p := g.peers[r.last.Relay]
		due = p == nil || !p.live || silence > followerTimeoutIntervals*r.last.interval()/2
	}
	if !due {
		return nil, 0
	}
	return g.buildDigestLocked(), r.revision
}
