package lanes

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// leaderTimeout is how long a refused write waits for a leader that could make room.
	leaderTimeout = 4 * time.Second
	// retryPause is the pause before the leader is asked again.
	retryPause = 100 * time.Millisecond
	// maxBatch bounds for how many writes room is made at once.
	maxBatch = 64
	// maxAttempts bounds how often a write is tried whose room others were faster to use.
	maxAttempts = 64
	// storedOverhead is what JetStream counts for a message besides its subject, headers and payload.
	storedOverhead = 34
)

// Shortage describes the room that refused writes need.
type Shortage struct {
	Line            string // the subject of the first write, behind the queue's prefix
	Messages, Bytes int    // how much has to go
	SameLine        bool   // only room on that subject helps
	Evict           bool   // waiting jobs may be evicted
}

// Room is the leader's answer to a [Shortage].
type Room int

// The answers.
const (
	NoAnswer     Room = iota // there may be room all the same
	Made                     // another publisher may still take it first
	Full                     // there can be none
	LowerThanAll             // only jobs of higher levels could be evicted
)

// Leader is the queue's leader, as far as a path needs it.
type Leader interface {
	// MakeRoom has the leader remove finished jobs, or evict waiting ones. It calls done at most once, and does not block.
	MakeRoom(s Shortage, done func(Room))
}

// write is a message that is to be stored in the queue.
type write struct {
	ticket *Ticket
	rules  Rules
	msg    *nats.Msg
	done   func(wire.PubAck, error)

	full  *wire.FullError // the limit that refused it last
	alone bool            // room is made for it by itself
}

func (w *write) size() int64 { return int64(w.msg.Size()) + storedOverhead }

// waitList is writes that wait for room, by arrival. A tenant's writes never wait in two of them, so that they keep their order.
type waitList struct {
	writes []*write
	active bool // its goroutine runs, and may have writes in hand
}

// enqueueIfBlocked lines a write up if others wait for room that it must not overtake, and reports whether it did.
func (p *Path) enqueueIfBlocked(w *write) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch l := p.lanes[w.ticket.lane]; {
	case l != nil && l.refused.active:
		p.enqueueLocked(&l.refused, w)
	case p.shared.active:
		p.enqueueLocked(&p.shared, w)
	default:
		return false
	}
	return true
}

// enqueueRefused lines up a write that a limit has refused. The shared line may have earlier writes of its tenant, so while that is open,
// only divert moves a tenant into its own line.
func (p *Path) enqueueRefused(w *write) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lanes[w.ticket.lane]
	if l != nil && l.refused.active || !p.shared.active && w.full.Reason == wire.FullKey {
		p.enqueueLocked(&p.laneLocked(w.ticket.lane).refused, w)
		return
	}
	p.enqueueLocked(&p.shared, w)
}

// enqueueLocked puts a write into a line by its arrival, and opens the line if necessary.
func (p *Path) enqueueLocked(list *waitList, w *write) {
	w.rules.Terms.More = false // the write that it has announced is sent already, or waits behind it
	at, _ := slices.BinarySearchFunc(list.writes, w.ticket.arrival, func(o *write, arrival uint64) int { return cmp.Compare(o.ticket.arrival, arrival) })
	list.writes = slices.Insert(list.writes, at, w)
	if !list.active {
		list.active = true
		w.alone = true // while it is tried again, the refusals of the writes that were sent right after it come in
		go p.drain(list, w.ticket.lane)
	}
}

// drain admits the writes of a line in order, and closes the line when none is left.
func (p *Path) drain(list *waitList, lane string) {
	for batch := p.nextBatch(list, lane); len(batch) > 0; batch = p.nextBatch(list, lane) {
		p.admit(list, batch)
	}
}

func (p *Path) nextBatch(list *waitList, lane string) []*write {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting, n := list.writes, 0
	for n < min(len(waiting), maxBatch) && (n == 0 || p.canBatch(waiting[n], waiting[0])) {
		n++
	}
	list.writes = waiting[n:]
	if n == 0 {
		*list = waitList{}
		p.dropIdleLocked(lane)
	}
	return waiting[:n:n]
}

// canBatch reports whether room can be made for two writes together. They must have the same level, and neither may turn out to be a
// duplicate, which needs no room.
func (p *Path) canBatch(a, b *write) bool {
	levelA, _, _ := strings.Cut(p.subjectOf(a), ".")
	levelB, _, _ := strings.Cut(p.subjectOf(b), ".")
	return levelA == levelB && !a.alone && !b.alone && !headers.HasWindow(a.msg.Header) && !headers.HasWindow(b.msg.Header)
}

func (p *Path) subjectOf(w *write) string { return strings.TrimPrefix(w.msg.Subject, p.prefix) }

// admit stores writes for which room may have to be made. It returns when each has an outcome, or is back in a line.
func (p *Path) admit(list *waitList, batch []*write) {
	began := time.Now()
	for range maxAttempts {
		batch = p.sendAll(batch)
		if list == &p.shared {
			batch = p.moveToTenantLists(batch)
		}
		if len(batch) == 0 {
			return
		}
		if len(batch) > 1 && slices.ContainsFunc(batch, func(w *write) bool { return w.full.Reason != wire.FullMessages }) {
			p.requeueSingly(list, batch)
			return
		}
		switch room := p.requestCapacity(batch[0], len(batch)); {
		case room == Made:
		case room == NoAnswer && time.Since(began) < leaderTimeout:
			time.Sleep(retryPause) // perhaps only the answer was lost: then there is room, and nothing else should go
		case room != NoAnswer && len(batch) > 1: // perhaps there is room for some
			p.requeueSingly(list, batch)
			return
		default:
			refuse(p.sendAll(batch), room) // somebody may have just made room
			return
		}
	}
	refuse(batch, Full)
}

// refuse answers writes for which there is no room.
func refuse(batch []*write, why Room) {
	for _, w := range batch {
		if why == LowerThanAll {
			w.full = &wire.FullError{Reason: wire.FullLower}
		}
		w.done(wire.PubAck{}, w.full)
	}
}

// moveToTenantLists moves the tenants that their own limit has refused into their own lines, from a batch and from the shared line. It returns
// the rest of the batch.
func (p *Path) moveToTenantLists(batch []*write) []*write {
	full := map[string]bool{}
	for _, w := range batch {
		if w.full.Reason == wire.FullKey {
			full[w.ticket.lane] = true
		}
	}
	if len(full) == 0 {
		return batch
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	move := func(w *write) bool {
		if full[w.ticket.lane] {
			p.enqueueLocked(&p.laneLocked(w.ticket.lane).refused, w)
		}
		return full[w.ticket.lane]
	}
	batch = slices.DeleteFunc(batch, move)
	p.shared.writes = slices.DeleteFunc(p.shared.writes, move)
	return batch
}

// requeueSingly puts writes back at the front of their line, to be admitted one by one.
func (p *Path) requeueSingly(list *waitList, batch []*write) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range batch {
		w.alone = true
	}
	list.writes = slices.Concat(batch, list.writes)
}

// requestCapacity has the leader make room for n writes like the first one.
func (p *Path) requestCapacity(first *write, n int) Room {
	s := Shortage{Line: p.subjectOf(first), Messages: n, Evict: first.rules.Evict}
	switch first.full.Reason {
	case wire.FullBytes:
		s.Messages, s.Bytes = 0, int(first.size())
		s.Evict = s.Evict && first.rules.MaxBytes > 0 // under a limit of unknown size, the message may never fit
	case wire.FullKey:
		s.SameLine = true
	}
	answer := make(chan Room, 1)
	p.leader.MakeRoom(s, func(room Room) { answer <- room })
	select {
	case room := <-answer:
		return room
	case <-time.After(leaderTimeout): // a member that is closed meanwhile never answers
		return NoAnswer
	}
}

// sendAll sends writes in order, waits for their answers, and returns those for which there was no room.
func (p *Path) sendAll(batch []*write) (left []*write) {
	again := make([]bool, len(batch))
	var all sync.WaitGroup
	for i, w := range batch {
		all.Add(1)
		p.send(w, func(refused bool) {
			again[i] = refused
			all.Done()
		})
	}
	all.Wait()
	for i, w := range batch {
		if again[i] {
			left = append(left, w)
		}
	}
	return left
}

// send sends one write. refused is true if it would be stored if there was room. Otherwise its publisher has been answered.
func (p *Path) send(w *write, then func(refused bool)) {
	p.writer.Store(w.msg, w.rules.Terms, func(ack wire.PubAck, err error) {
		limit := w.rules.MaxBytes // the stream can have one although the definition has none
		refused := err != nil && errors.As(err, &w.full) && (w.full.Reason != wire.FullBytes || limit <= 0 || w.size() <= limit)
		if !refused {
			w.done(ack, err)
		}
		then(refused)
	})
}
