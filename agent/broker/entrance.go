package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/groupcommit"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// leaderless is how long a publisher waits for a queue that nobody leads: one whose stream does not answer yet, or, when a limit has
	// refused the message, one without an agent that could make room.
	leaderless = 4 * time.Second
	// askAgain is the pause before such a queue is asked again.
	askAgain = 100 * time.Millisecond
	// together bounds for how many newcomers room is made at once.
	together = 64
	// entryTries bounds how often a newcomer is tried whose place others were faster to use.
	entryTries = 64
	// sharedLane names the lane of those that wait for room in the whole queue. No subject is empty.
	sharedLane = ""
)

// entryRules is the part of a definition that the entrance needs. Each message under way has a copy.
type entryRules struct {
	name     string
	terms    groupcommit.Terms
	maxBytes int64
	ring     bool
}

func rulesOf(q *config.Queue) entryRules {
	terms := groupcommit.Terms{Window: q.DedupWindow, PerKey: q.Limits.MaxMessagesPerKey > 0}
	return entryRules{name: q.Name, terms: terms, maxBytes: q.Limits.MaxBytes, ring: q.Limits.Overflow == config.OverflowRing}
}

// newcomer is a message that is to get into a queue.
type newcomer struct {
	queue entryRules
	line  string // its subject behind the queue's prefix
	msg   *nats.Msg
	done  func(wire.PubAck, error)
	full  *wire.FullError // the limit that refused it last

	arrival uint64 // its place among all newcomers of the queue
	alone   bool   // it is admitted by itself
}

// entrance is where messages get into a queue. When a limit refuses one, the queue's leader makes room if there can be any: it removes
// what is finished, and with overflow: ring it evicts. Those that come meanwhile stand behind it: everybody if the queue is full, and
// only the messages of its subject if that has reached max_messages_per_key. One subject never waits in two lanes.
type entrance struct {
	c        *Client
	writer   *groupcommit.Writer // of all that this agent stores in the queue's stream, so that nothing overtakes a write that waits
	prefix   string              // of the queue's subjects
	arrivals atomic.Uint64

	mu    sync.Mutex
	lanes map[string][]*newcomer // by line, or sharedLane; a lane is in the map while its admitAll runs
}

func (c *Client) entranceOf(queue string) *entrance {
	have, ok := c.entrances.Load(queue)
	if !ok {
		writer := groupcommit.New(queueStream{c.wire, c, queue})
		have, _ = c.entrances.LoadOrStore(queue, &entrance{c: c, writer: writer, prefix: c.names.SubjectPrefix(queue), lanes: map[string][]*newcomer{}})
	}
	return have.(*entrance)
}

// enter stores a message in a queue, where room may have to be made for it, and calls done once.
func (c *Client) enter(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
	c.entranceOf(q.Name).enter(rulesOf(&q), m, done)
}

func (e *entrance) enter(rules entryRules, m *nats.Msg, done func(wire.PubAck, error)) {
	n := &newcomer{queue: rules, line: strings.TrimPrefix(m.Subject, e.prefix), msg: m, done: done}
	n.arrival = e.arrivals.Add(1)
	if !e.lineUp(n, false) {
		e.store(n, func(refused bool) {
			if refused {
				e.lineUp(n, true)
			}
		})
	}
}

// lineUp lets a newcomer wait for its turn, if it was refused or others wait whom it must not overtake.
func (e *entrance) lineUp(n *newcomer, refused bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, shared := e.lanes[sharedLane]
	_, own := e.lanes[n.line]
	switch {
	case own, !shared && refused && n.full.Reason == wire.FullKey:
		e.joinLocked(n.line, n)
	case shared, refused: // the shared lane may hold earlier messages of its subject, so only divert takes it from there
		e.joinLocked(sharedLane, n)
	default:
		return false
	}
	return true
}

// joinLocked puts a newcomer into a lane by its time of arrival, and opens the lane if need be.
func (e *entrance) joinLocked(lane string, n *newcomer) {
	waiting, open := e.lanes[lane]
	at, _ := slices.BinarySearchFunc(waiting, n.arrival, func(o *newcomer, arrival uint64) int { return cmp.Compare(o.arrival, arrival) })
	e.lanes[lane] = slices.Insert(waiting, at, n)
	if !open {
		n.alone = true // while it is tried again, the refusals of those that were sent right after it come in
		go e.admitAll(lane)
	}
}

// divert gives each subject that its own limit has refused a lane, and moves its messages there from a batch and from the shared lane.
// It returns the rest of the batch.
func (e *entrance) divert(batch []*newcomer) []*newcomer {
	full := map[string]bool{}
	for _, n := range batch {
		if n.full.Reason == wire.FullKey {
			full[n.line] = true
		}
	}
	if len(full) == 0 {
		return batch
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	move := func(n *newcomer) bool {
		if full[n.line] {
			e.joinLocked(n.line, n)
		}
		return full[n.line]
	}
	batch = slices.DeleteFunc(batch, move)
	e.lanes[sharedLane] = slices.DeleteFunc(e.lanes[sharedLane], move)
	return batch
}

// admitAll admits those that wait in a lane, in order, and closes the lane when nobody does.
func (e *entrance) admitAll(lane string) {
	for batch := e.next(lane); len(batch) > 0; batch = e.next(lane) {
		e.admit(lane, batch)
	}
}

func (e *entrance) next(lane string) []*newcomer {
	e.mu.Lock()
	defer e.mu.Unlock()
	waiting, n := e.lanes[lane], 0
	for n < min(len(waiting), together) && (n == 0 || waiting[n].like(waiting[0])) {
		n++
	}
	e.lanes[lane] = waiting[n:]
	if n == 0 {
		delete(e.lanes, lane)
	}
	return waiting[:n:n]
}

// like reports whether room can be made for both newcomers together: they have the same level, and neither can be a duplicate that needs
// no room.
func (n *newcomer) like(first *newcomer) bool {
	level, _, _ := strings.Cut(n.line, ".")
	return !n.alone && !first.alone && strings.HasPrefix(first.line, level+".") && !headers.HasWindow(n.msg.Header) && !headers.HasWindow(first.msg.Header)
}

// admit stores messages, for which room may have to be made. It returns when each has an outcome, or is back in a lane.
func (e *entrance) admit(lane string, batch []*newcomer) {
	began := time.Now()
	for range entryTries {
		if batch = e.storeAll(batch); lane == sharedLane {
			batch = e.divert(batch)
		}
		if len(batch) == 0 {
			return
		}
		if len(batch) > 1 && slices.ContainsFunc(batch, func(n *newcomer) bool { return n.full.Reason != wire.FullMessages }) {
			e.admitEach(lane, batch)
			return
		}
		a := e.askForRoom(batch[0], len(batch))
		switch {
		case a == nil && time.Since(began) < leaderless:
			time.Sleep(askAgain) // perhaps only the answer was lost: then there is room, and nothing else should go
		case a != nil && a.Refused == "":
		case a != nil && len(batch) > 1: // perhaps there is room for some
			e.admitEach(lane, batch)
			return
		default:
			for _, n := range e.storeAll(batch) { // somebody may have just made room
				if a != nil && a.Refused == leader.LowerThanAll {
					n.full = &wire.FullError{Reason: wire.FullLower}
				}
				n.done(wire.PubAck{}, n.full)
			}
			return
		}
	}
	for _, n := range batch {
		n.done(wire.PubAck{}, n.full)
	}
}

// admitEach puts messages back at the front of their lane, to be admitted one by one.
func (e *entrance) admitEach(lane string, batch []*newcomer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, n := range batch {
		n.alone = true
	}
	e.lanes[lane] = slices.Concat(batch, e.lanes[lane])
}

// askForRoom has the leader make room for n messages like the first one. It returns nil when there is no answer.
func (e *entrance) askForRoom(first *newcomer, n int) *leader.Answer {
	r := leader.Room{Newcomer: queue.Newcomer{Line: first.line, Messages: n}, Evict: first.queue.ring}
	switch first.full.Reason {
	case wire.FullBytes:
		r.Messages, r.Bytes = 0, int(first.size())
		r.Evict = r.Evict && first.queue.maxBytes > 0 // under a limit of unknown size the message may never fit
	case wire.FullKey:
		r.SameLine = true
	}
	answer := make(chan *leader.Answer, 1)
	e.c.Room(first.queue.name, r, func(a *leader.Answer) { answer <- a })
	select {
	case a := <-answer:
		return a
	case <-time.After(leaderless): // a member that is closed meanwhile never answers
		return nil
	}
}

// storeAll stores messages in order, and returns those for which there was no room.
func (e *entrance) storeAll(batch []*newcomer) (left []*newcomer) {
	again := make([]bool, len(batch))
	var all sync.WaitGroup
	for i, n := range batch {
		all.Add(1)
		e.store(n, func(refused bool) { again[i] = refused; all.Done() })
	}
	all.Wait()
	for i, n := range batch {
		if again[i] {
			left = append(left, n)
		}
	}
	return left
}

// store stores a message. refused is true if it would get in if there was room; otherwise its publisher has been answered.
func (e *entrance) store(n *newcomer, then func(refused bool)) {
	e.writer.Store(n.msg, n.queue.terms, func(ack wire.PubAck, err error) {
		limit := n.queue.maxBytes // the stream can have one although the definition has none
		refused := errors.As(err, &n.full) && e.c.Room != nil && (n.full.Reason != wire.FullBytes || limit <= 0 || n.size() <= limit)
		if !refused {
			n.done(ack, err)
		}
		then(refused)
	})
}

// size returns how many bytes of the stream JetStream counts for the message.
func (n *newcomer) size() int64 { return int64(n.msg.Size()) + 34 }

// enterAndWait stores a message that comes back into a queue. Nothing is evicted for it.
func (c *Client) enterAndWait(ctx context.Context, q config.Queue, m *nats.Msg) (wire.PubAck, error) {
	q.Limits.Overflow = config.OverflowReject
	return wire.Await(ctx, func(done func(wire.PubAck, error)) { c.enter(q, m, done) })
}
