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
	// smallFleet is the number of agents up to which a relay saves nothing.
	smallFleet = 4
	// standbys is how many agents watch all heartbeats besides the relay.
	standbys = 2
	// followerTimeoutIntervals is for how many of the relay's intervals a follower does without a digest that agrees with it. A standby takes over
	// in half that time.
	followerTimeoutIntervals = 3
	// relayChecks is how often in an interval an agent checks its role, when nothing happens.
	relayChecks = 4
)

// relay is this agent's part in relaying heartbeats. It is guarded by the group's mutex.
type relay struct {
	due chan struct{} // written when runRelay may have something to do

	following bool // the watch may lack the others' heartbeats
	seesAll   bool // it has them, and has caught up

	last       digest
	revision   uint64    // of last, for compare-and-set
	receivedAt time.Time // when last came
	agreedAt   time.Time // when a digest last had this agent's checksum

	ownChecksum uint64
	changes     map[string]*change // the recent ones, by key
}

// runRelay switches between following and watching, and writes digests while this agent is the relay, until ctx ends.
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

// chooseWatch narrows or widens the watch. following is true from before the one until after the other, so that no review relies on
// heartbeats that were not watched.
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
		g.generation++ // heartbeats under way prove nothing about the new watch
		g.mu.Unlock()
		loop.Signal(g.heartbeatDue)
	}
}

// mayFollowLocked reports whether the digest can stand in for the others' heartbeats. It cannot for an agent that is about to replace a
// definition, which must have seen them all.
func (g *Group) mayFollowLocked() bool {
	r := &g.relay
	size, _ := g.fleetLocked()
	if size <= smallFleet || r.last.Relay == g.key || slices.Contains(r.last.Standbys, g.key) || len(g.replacementsLocked()) > 0 {
		return false
	}
	if !r.following {
		return g.decided && r.seesAll && r.agreedAt.Equal(r.receivedAt) && time.Since(r.agreedAt) < r.last.interval()/2
	}
	return g.usableAt.Sub(r.agreedAt) < followerTimeoutIntervals*r.last.interval() // nothing comes while the bucket is away
}

// nextDigest returns the digest that this agent is to write, or nil, and the revision that it replaces.
func (g *Group) nextDigest() (value []byte, revision uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &g.relay
	keep := (followerTimeoutIntervals + 1) * max(g.cfg.Interval, r.last.interval())
	maps.DeleteFunc(r.changes, func(_ string, c *change) bool { return c.sent >= changeRepeats || time.Since(c.seen) > keep })
	size, _ := g.fleetLocked()
	silence := time.Since(r.receivedAt)
	// The changes that shrink the fleet are still sent: they tell the followers to watch for themselves.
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
