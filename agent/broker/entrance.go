package broker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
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
)

// entryRules is the part of a definition that the entrance needs. Each message under way has a copy.
type entryRules struct {
	name        string
	dedupWindow time.Duration
	maxBytes    int64
	ring        bool
}

func rulesOf(q *config.Queue) entryRules {
	return entryRules{name: q.Name, dedupWindow: q.DedupWindow, maxBytes: q.Limits.MaxBytes, ring: q.Limits.Overflow == config.OverflowRing}
}

// newcomer is a message that is to get into a queue.
type newcomer struct {
	queue entryRules
	line  string // its subject behind the queue's prefix
	msg   *nats.Msg
	done  func(wire.PubAck, error)
	full  *wire.FullError // the limit that refused it last
}

// entrance is where messages get into a queue. When a limit refuses one, the queue's leader makes room if there can be any: it removes
// what is finished, and with overflow: ring it evicts. Those that come meanwhile stand behind it.
type entrance struct {
	c *Client

	mu      sync.Mutex
	waiting []*newcomer
	busy    bool // admit runs
}

// enter stores a message in a queue, where room may have to be made for it, and calls done once.
func (c *Client) enter(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
	have, ok := c.entrances.Load(q.Name)
	if !ok {
		have, _ = c.entrances.LoadOrStore(q.Name, &entrance{c: c})
	}
	e, n := have.(*entrance), &newcomer{queue: rulesOf(&q), line: strings.TrimPrefix(m.Subject, c.names.SubjectPrefix(q.Name)), msg: m, done: done}
	if !e.lineUp(n, false) {
		e.store(n, func(refused bool) {
			if refused {
				e.lineUp(n, true)
			}
		})
	}
}

// lineUp lets a newcomer wait for its turn, if others do or it was refused.
func (e *entrance) lineUp(n *newcomer, refused bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.busy && !refused {
		return false
	}
	e.waiting = append(e.waiting, n)
	if !e.busy {
		e.busy = true
		go e.admitAll()
	}
	return true
}

// admitAll admits those that wait, in order, until nobody does.
func (e *entrance) admitAll() {
	for {
		e.mu.Lock()
		n := 0
		for n < min(len(e.waiting), together) && (n == 0 || e.waiting[n].like(e.waiting[0])) {
			n++
		}
		batch := e.waiting[:n:n]
		e.waiting = e.waiting[n:]
		e.busy = n > 0
		e.mu.Unlock()
		if n == 0 {
			return
		}
		e.admit(batch)
	}
}

// like reports whether room can be made for both newcomers together: they have the same level, and neither can be a duplicate that needs
// no room.
func (n *newcomer) like(first *newcomer) bool {
	level, _, _ := strings.Cut(n.line, ".")
	return strings.HasPrefix(first.line, level+".") && !headers.HasWindow(n.msg.Header) && !headers.HasWindow(first.msg.Header)
}

// admit stores messages, for which room may have to be made. It returns when each has an outcome.
func (e *entrance) admit(batch []*newcomer) {
	began := time.Now()
	for range entryTries {
		if batch = e.storeAll(batch); len(batch) == 0 {
			return
		}
		if len(batch) > 1 && slices.ContainsFunc(batch, func(n *newcomer) bool { return n.full.Reason != wire.FullMessages }) {
			e.admitEach(batch)
			return
		}
		a := e.askForRoom(batch[0], len(batch))
		switch {
		case a == nil && time.Since(began) < leaderless:
			time.Sleep(askAgain) // perhaps only the answer was lost: then there is room, and nothing else should go
		case a != nil && a.Refused == "":
		case a != nil && len(batch) > 1: // perhaps there is room for some
			e.admitEach(batch)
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

// admitEach admits messages one by one.
func (e *entrance) admitEach(batch []*newcomer) {
	for i := range batch {
		e.admit(batch[i : i+1])
	}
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
	e.c.wire.Store(n.msg, n.queue.dedupWindow, func(ack wire.PubAck, err error) {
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
