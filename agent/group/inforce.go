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

// maxConcurrentReplacements bounds the definitions that are written together. A server may sync them one by one, and the last must not time out.
const maxConcurrentReplacements = 8

// ownQueue is a queue as this agent's file has it.
type ownQueue struct {
	config.Queue
	stamp  stamp
	record func() []byte // that puts it in force; made once
}

// peer is another agent, as its last heartbeat described it.
type peer struct {
	heartbeat heartbeat
	changed   time.Time // when its record last did, by this agent's clock
	live      bool
	revision  uint64 // of its record
	checksum  uint64
}

// staleAtLocked is when a peer counts as gone if nothing more is heard of it. One that says itself that it writes less often has longer.
func (g *Group) staleAtLocked(p *peer) time.Time {
	limit := g.cfg.StaleAfter
	if every := time.Duration(min(p.heartbeat.IntervalMS, maxPeerInterval.Milliseconds())) * time.Millisecond; every >= limit {
		limit = 2 * every
	}
	return p.changed.Add(limit)
}

// review marks agents that are gone and puts definitions in force, after a heartbeat that was begun at a time. Before anybody counts as
// gone, and before a definition is replaced, everything that was stored until then has to be seen: else an agent that has just started,
// or whose watch fell silent, takes live agents for gone. What this agent would put in force has to be known to others by a stored
// heartbeat, or it looks like nobody's. The heartbeat that was written says both.
func (g *Group) review(ctx context.Context, began time.Time, generation int) error {
	g.mu.Lock()
	if generation < g.generation || g.duplicate != nil {
		g.mu.Unlock()
		return nil // another heartbeat is to come
	}
	loop.Signal(g.relay.due)
	if g.relay.following { // the relay says who is gone
		g.mu.Unlock()
		return g.dropUnusedParts(ctx)
	}
	g.relay.seesAll = true
	if !g.known {
		g.known = true
		loop.Signal(g.notifyDue)
	}
	for key, p := range g.peers { // each by itself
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

// replacement is a definition that is to be put in force, and the revision of the record that this was decided on.
type replacement struct {
	queue  ownQueue
	record uint64
}

// replacementsLocked lists the queues of which this agent's definition is to replace the one in force.
func (g *Group) replacementsLocked() (list []replacement) {
	for _, o := range g.own {
		d := g.inForce[o.Name]
		if d == nil {
			list = append(list, replacement{o, 0})
			continue
		}
		carried, outranked := false, false
		for _, p := range g.peers { // any one will do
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

// replaces reports whether a file's definition is to replace the one in force. carried says that a live agent, other than this one, has
// that in its file; outranked, that a live agent's file has a higher revision than this agent's. It is left to that agent then: else
// the definition would change twice.
func replaces(own stamp, d *definition, carried, outranked bool) bool {
	return !d.matches(own) && !outranked && (!carried || own.Revision > d.stamp.Revision)
}

// replaceAll puts definitions in force, several at a time, because each has a record of its own. It stops after a batch with an error,
// and returns the first error in the order of the list.
func (g *Group) replaceAll(ctx context.Context, list []replacement) error {
	for len(list) > 0 {
		// A batch is no larger than a part, so that heartbeats do not wait long behind it. A large definition goes alone.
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

// replace puts a definition in force, if the record is still the one that was decided on. Whatever comes of it, the next look shows
// what is in force.
func (g *Group) replace(ctx context.Context, r replacement) error {
	record, err := g.prepareRecord(ctx, r)
	if err == nil {
		_, err = g.bucket.Swap(ctx, definitionPrefix+r.queue.Name, record, r.record)
	}
	if !errors.Is(err, bucket.ErrConflict) { // another agent was faster, or an earlier write of this one was carried out after all
		g.recordBucketResult(ctx, err)
	}
	return err
}

// inUseLocked is the definition that holds here of a queue of this agent's file.
func (g *Group) inUseLocked(o ownQueue) config.Queue {
	if d := g.followedLocked(o); d != nil {
		return d.queue
	}
	return o.Queue
}

// hashInUseLocked is the hash of that definition.
func (g *Group) hashInUseLocked(o ownQueue) string {
	if d := g.followedLocked(o); d != nil {
		return d.hash
	}
	return o.stamp.Hash
}

// followedLocked returns the definition that holds here instead of the file's, or nil.
func (g *Group) followedLocked(o ownQueue) *definition {
	if d := g.inForce[o.Name]; g.known && d != nil && d.problem == "" && !d.matches(o.stamp) {
		return d
	}
	return nil
}
