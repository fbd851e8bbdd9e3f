package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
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

// relay holds this agent's state for the relaying of heartbeats. In a large fleet one agent, called the relay, writes a
// summary of all heartbeats (the digest), so that the other agents need not watch each heartbeat. The group's mutex
// guards this state.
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

// runRelay runs this agent's part in the relaying of heartbeats until ctx ends. One agent, the relay, writes a summary
// of all heartbeats for the others. runRelay switches this agent between relying on that summary and watching all
// heartbeats itself. While this agent is the relay, runRelay also writes the summary.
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

// chooseWatch decides whether this agent watches all heartbeats itself, or relies on another agent's summary of them.
// It changes the bucket's watch to match.
//
// It sets g.relay.following before it narrows the watch, and clears that flag only after it has widened the watch.
// [Group.review] judges peers only while the flag is clear, so it never relies on heartbeats that were not being
// watched.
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

// mayFollowLocked reports whether this agent is allowed to rely on another agent's summary of all heartbeats (the
// digest), instead of watching the heartbeats itself. The result is false in these cases:
//
//   - The fleet is small.
//   - This agent writes the digest, or is a standby for the agent that does.
//   - No recent digest matches this agent's checksum of all heartbeats.
//   - This agent is about to replace a queue's definition, for which it must have seen every heartbeat.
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

// nextDigest returns the summary of all heartbeats (the digest) that this agent should write now, or nil if none is
// due. It also returns the revision of the digest to be replaced.
//
// Normally only one agent, the relay, writes digests. For any other agent, a digest is due only if the relay is gone or
// silent, and writing it makes that agent the new relay.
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
