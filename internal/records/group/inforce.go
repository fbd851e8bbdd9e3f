package group

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// maxConcurrentReplacements limits how many definitions are written in parallel. A server may sync them to disk one by
// one, and the last write must not time out.
const maxConcurrentReplacements = 8

// ownQueue is a queue's definition from this agent's configuration file.
type ownQueue struct {
	config.Queue
	stamp  stamp
	record func() []byte // returns the encoded definition record; computed once
}

// peer is another agent, as its last heartbeat described it.
type peer struct {
	heartbeat heartbeat
	// changed is when its heartbeat was last rewritten or confirmed by the relay, by this agent's clock.
	changed  time.Time
	live     bool
	revision uint64 // the revision of its heartbeat record
	checksum uint64
}

// staleAtLocked returns the time at which a peer will count as gone unless it sends another heartbeat. Normally that is
// Config.StaleAfter after its last heartbeat. If the peer's own heartbeat interval is at least that long, the peer is
// given two of its intervals instead.
func (g *Group) staleAtLocked(p *peer) time.Time {
	limit := g.cfg.StaleAfter
	if every := time.Duration(min(p.heartbeat.IntervalMS, maxPeerInterval.Milliseconds())) * time.Millisecond; every >= limit {
		limit = 2 * every
	}
	return p.changed.Add(limit)
}

// review marks silent peers as gone, and replaces shared queue definitions with this agent's own where the rules call
// for that. It skips both steps while this agent relies on another agent's summary of the heartbeats. It also deletes
// the leftover chunks of large definitions.
//
// Call it after a heartbeat has been stored, with the time and the value of g.generation from when that write started.
// The stored heartbeat makes both steps safe:
//
//   - It proves that this agent's copy of the bucket has everything that was stored before the write started. Otherwise
//     an agent that has just started, or whose watch has stalled, would consider live agents gone.
//   - It has announced this agent's definitions. Otherwise other agents would find no live agent with the new
//     definition, and would replace it.
//
// Those proofs no longer hold if the configuration was reloaded or the watch was widened in the meantime. Either event
// changes the generation, and review then does nothing.
func (g *Group) review(ctx context.Context, began time.Time, generation int) error {
	g.mu.Lock()
	if generation < g.generation || g.duplicate != nil {
		g.mu.Unlock()
		return nil // a later heartbeat gets its own review
	}
	loop.Signal(g.relay.due)
	if g.relay.following { // the relay decides which peers are gone
		g.mu.Unlock()
		return g.dropUnusedParts(ctx)
	}
	g.relay.seesAll = true
	if !g.known {
		g.known = true
		loop.Signal(g.notifyDue)
	}
	for key, p := range g.peers { // order does not matter
		if p.live && !began.Before(g.staleAtLocked(p)) {
			p.live = false
			g.recordChangeLocked(change{Key: key, Revision: p.revision, Stale: true})
			loop.Signal(g.notifyDue)
		}
	}
	replacements := g.replacementsLocked()
	if len(replacements) == 0 {
		g.decided = true
		g.answerStart()
	}
	g.mu.Unlock()
	if err := g.replaceAll(ctx, replacements); err != nil {
		return err
	}
	if len(replacements) > 0 {
		return g.review(ctx, began, generation)
	}
	return g.dropUnusedParts(ctx)
}

// replacement is this agent's decision to make its own definition of a queue the one that all agents use. The record
// field is the revision of the bucket record on which the decision was based, for compare-and-set.
type replacement struct {
	queue  ownQueue
	record uint64
}

// replacementsLocked lists the queues for which this agent's own definition should become the one that all agents use.
// Such a queue either has no shared definition yet, or has one that should be replaced.
func (g *Group) replacementsLocked() (list []replacement) {
	for _, o := range g.own {
		d := g.inForce[o.Name]
		if d == nil {
			list = append(list, replacement{o, 0})
			continue
		}
		carried, outranked := false, false
		for _, p := range g.peers { // order does not matter
			s := p.heartbeat.Definitions[o.Name]
			carried = carried || p.live && d.carriedBy(s)
			outranked = outranked || p.live && s.Revision > o.Revision
		}
		if g.replaces(o.stamp, d, carried, outranked) {
			list = append(list, replacement{o, d.record})
		}
	}
	return list
}

// replaces reports whether this agent's own definition of a queue should replace d, the definition that all agents
// currently use. A definition that differs from d replaces it, with two restrictions:
//
//   - carried means that another live agent has d in its configuration file. Only a definition with a higher revision
//     then replaces d.
//   - outranked means that another live agent has a higher revision than this agent. The replacement is then left to
//     that agent, so that the definition does not change twice.
func replaces(own stamp, d *definition, carried, outranked bool) bool {
	return !d.matches(own) && !outranked && (!carried || own.Revision > d.stamp.Revision)
}

// replaceAll stores the listed definitions in the bucket, so that all agents use them. It writes them in parallel
// batches, which is safe because each has its own record. If a batch has errors, replaceAll stops, and returns the
// error of the earliest definition in the list.
func (g *Group) replaceAll(ctx context.Context, list []replacement) error {
	for len(list) > 0 {
		// A batch has at most partBytes, so that heartbeats do not wait long behind it. A larger definition is written
		// alone.
		n, size := 1, len(list[0].queue.record())
		for ; n < min(maxConcurrentReplacements, len(list)); n++ {
			if size += len(list[n].queue.record()); size > partBytes {
				break
			}
		}
		errs := make([]error, n)
		var writes sync.WaitGroup
		for i, r := range list[:n] {
			writes.Go(func() { errs[i] = g.replace(ctx, r) })
		}
		writes.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		list = list[n:]
	}
	return nil
}

// replace stores one of this agent's queue definitions in the bucket, so that all agents use it. It uses
// compare-and-set, so it fails if the record has changed since the agent decided to replace it. A write with an unknown
// outcome is harmless, because the check after the next heartbeat sees which definition is stored.
func (g *Group) replace(ctx context.Context, r replacement) error {
	record, err := g.prepareRecord(ctx, r)
	if err == nil {
		_, err = g.bucket.Swap(ctx, definitionPrefix+r.queue.Name, record, r.record)
	}
	// A conflict is no failure of the bucket. Another agent was faster, or an earlier write by this agent was applied
	// after all.
	if !errors.Is(err, bucket.ErrConflict) {
		g.recordBucketResult(ctx, err)
	}
	return err
}

// inUseLocked returns the definition that this agent uses for one of its configured queues. That is the definition that
// all agents share, if it is known and usable. Otherwise it is the one from this agent's configuration file.
func (g *Group) inUseLocked(o ownQueue) config.Queue {
	if d := g.followedLocked(o); d != nil {
		q := d.queue
		if o.needsOwnSteps(d) {
			if q.Steps == nil {
				q.Storage.StepBytes = o.Storage.StepBytes
			}
			q.Steps = &config.Steps{MaxBytes: o.Steps.MaxBytes, GiveWay: cmp.Or(q.Steps, o.Steps).GiveWay}
		}
		return q
	}
	return o.Queue
}

// needsOwnSteps reports whether this agent's file allows steps that the shared definition d would refuse, although d has
// no higher revision. A rolling deploy brings that setting together with the handlers that need it, so their jobs would
// fail until the last old agent has gone. Storing steps needs no agreement, because the leader takes no part in it.
func (o ownQueue) needsOwnSteps(d *definition) bool {
	return o.Steps != nil && o.Revision >= d.stamp.Revision && (d.queue.Steps == nil || d.queue.Steps.MaxBytes < o.Steps.MaxBytes)
}

// hashInUseLocked returns the hash of the definition that this agent uses for the configured queue o.
func (g *Group) hashInUseLocked(o ownQueue) string {
	if d := g.followedLocked(o); d != nil {
		if o.needsOwnSteps(d) {
			return d.hash + o.stamp.Hash
		}
		return d.hash
	}
	return o.stamp.Hash
}

// followedLocked returns a queue's shared definition if this agent uses it in place of the one from its own
// configuration file. It returns nil if the two are equal, or if the shared definition is unknown or unusable.
func (g *Group) followedLocked(o ownQueue) *definition {
	if d := g.inForce[o.Name]; g.known && d != nil && d.problem == "" && !d.matches(o.stamp) {
		return d
	}
	return nil
}
