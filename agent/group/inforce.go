package group

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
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

// staleAtLocked returns the time at which a peer counts as gone, unless another heartbeat arrives. That is StaleAfter
// after its last heartbeat. A peer whose own interval is at least StaleAfter gets two of its intervals instead.
func (g *Group) staleAtLocked(p *peer) time.Time {
	limit := g.cfg.StaleAfter
	if every := time.Duration(min(p.heartbeat.IntervalMS, maxPeerInterval.Milliseconds())) * time.Millisecond; every >= limit {
		limit = 2 * every
	}
	return p.changed.Add(limit)
}

// review marks stale peers as gone, and puts this agent's definitions in force where the rules call for that. It skips
// both steps while this agent follows the relay. It also deletes the unused parts of large definitions. It runs after a
// heartbeat has been stored. began is when that write started, and generation is the value of g.generation at that
// time.
//
// The stored heartbeat makes both steps safe. First, it proves that the mirror has everything that was stored before
// began. Without that, an agent that has just started, or whose watch has stalled, would consider live agents gone.
// Second, it has announced this agent's definitions. Without that, other agents would find no live agent with the new
// definition, and replace it. A reload or a wider watch invalidates this reasoning, so review does nothing if the
// generation has changed.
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

// replacement is a definition that this agent has decided to put in force. record is the revision of the bucket record
// on which the decision was based, for compare-and-set.
type replacement struct {
	queue  ownQueue
	record uint64
}

// replacementsLocked returns this agent's definitions that should be put in force, because their queues have none in
// force or one that should be replaced.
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

// replaces reports whether this agent's definition, own, should replace d, the definition in force. carried is true if
// another live agent has d in its configuration; only a higher revision then replaces d. outranked is true if another
// live agent has a higher revision than own. The replacement is then left to that agent, so that the definition does
// not change twice.
func replaces(own stamp, d *definition, carried, outranked bool) bool {
	return !d.matches(own) && !outranked && (!carried || own.Revision > d.stamp.Revision)
}

// replaceAll puts the listed definitions in force. It writes them in parallel batches, which is safe because each has
// its own record. It stops after a batch with an error, and returns the first error in the order of list.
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

// replace puts a definition in force by compare-and-set, so it fails if the record has changed since the decision. An
// unknown outcome is harmless, because the next review sees which definition is in force.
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

// inUseLocked returns the definition that this agent uses for the configured queue o. That is the definition in force
// if it is known and usable, and otherwise the agent's own.
func (g *Group) inUseLocked(o ownQueue) config.Queue {
	if d := g.followedLocked(o); d != nil {
		return d.queue
	}
	return o.Queue
}

// hashInUseLocked returns the hash of the definition that this agent uses for the configured queue o.
func (g *Group) hashInUseLocked(o ownQueue) string {
	if d := g.followedLocked(o); d != nil {
		return d.hash
	}
	return o.stamp.Hash
}

// followedLocked returns the definition in force if this agent uses it instead of its own definition o. It returns nil
// if the two are equal, or if the definition in force is unknown or unusable.
func (g *Group) followedLocked(o ownQueue) *definition {
	if d := g.inForce[o.Name]; g.known && d != nil && d.problem == "" && !d.matches(o.stamp) {
		return d
	}
	return nil
}
