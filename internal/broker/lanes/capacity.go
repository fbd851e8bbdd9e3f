package lanes

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// leaderTimeout is how long a write that a full queue has refused waits for the leader to answer its request for
	// capacity.
	leaderTimeout = 4 * time.Second
	// retryPause is the delay before an unanswered request for capacity is repeated.
	retryPause = 100 * time.Millisecond
	// maxBatch is the maximum number of writes for which the leader is asked to free capacity at once.
	maxBatch = 64
	// maxAttempts limits the attempts of a write when other publishers keep taking the capacity that was freed for it.
	maxAttempts = 64
)

// CapacityRequest is a request to the leader to free capacity for writes that a limit of the queue has refused.
type CapacityRequest struct {
	Subject         string // the subject of the first write, without the queue's prefix
	Messages, Bytes int    // how much has to be removed
	SameSubject     bool   // only removing messages on that subject helps
	SameTenant      bool   // removing any messages of that subject's tenant helps; SameSubject is set too
	Evict           bool   // waiting jobs may be evicted
	Reclaims        bool   // see [Rules]
	// Subjects has the subject of each write, if there are several and tenants share the stream. The leader may then make
	// room for only the first few.
	Subjects []string
}

// CapacityResult is the leader's answer to a [CapacityRequest]. It says whether the leader has freed capacity in the queue.
type CapacityResult int

// The leader's possible answers.
const (
	NoAnswer     CapacityResult = iota // capacity may have been freed anyway
	Freed                              // capacity was freed, but another publisher may take it first
	Full                               // no capacity can be freed
	LowerThanAll                       // only jobs with a higher priority could be evicted
)

// Leader is the interface through which a [Path] asks the queue's leader to free capacity.
type Leader interface {
	// MakeRoom asks the leader to free capacity by removing finished jobs or evicting waiting ones. It calls done at
	// most once, and does not block.
	MakeRoom(s CapacityRequest, done func(CapacityResult))
}

// write is a message to be stored in the queue, with its publisher's callback and its retry state.
type write struct {
	ticket *Ticket
	rules  Rules
	msg    *nats.Msg
	done   func(wire.PubAck, error)

	full   *wire.FullError // the limit that last refused the write
	permit shares.Permit   // of the attempt that is about to be sent, or in flight
	alone  bool            // the write is retried alone, not in a batch
}

func (w *write) size() int64 { return int64(w.msg.Size()) + wire.StoredOverhead }

// waitList holds the writes that wait for free capacity, in order of arrival. A tenant's writes never wait in two lists
// at once, so they keep their order.
type waitList struct {
	writes []*write
	active bool // the list's goroutine is running, and may hold a batch of writes
}

// enqueueIfBlocked keeps a write from overtaking earlier writes that are waiting for free capacity. If such writes are
// in the tenant's own wait list, or in the list that all tenants share, it adds the write to that list. It reports
// whether the write was added.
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

// enqueueRefused makes a write wait for free capacity after a limit has refused it. The write joins its tenant's own
// wait list in two cases:
//
//   - The tenant's list is already in use.
//   - The tenant's own limit refused the write or it needs a credit, and the list that all tenants share is not in use.
//
// Otherwise the write joins the shared list, because that list might hold earlier writes of the same tenant.
// moveToTenantLists can later move all of those writes together, which keeps their order.
func (p *Path) enqueueRefused(w *write) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lanes[w.ticket.lane]
	if l != nil && l.refused.active || !p.shared.active && (w.full == nil || wire.IsTenantLimit(w.full.Reason)) {
		p.enqueueLocked(&p.laneLocked(w.ticket.lane).refused, w)
		return
	}
	p.enqueueLocked(&p.shared, w)
}

// enqueueLocked inserts a write into a wait list in order of arrival, and starts the list's goroutine if it is not
// running.
func (p *Path) enqueueLocked(list *waitList, w *write) {
	w.rules.Terms.More = false // the announced next write is already sent, or waits behind this one
	at, _ := slices.BinarySearchFunc(list.writes, w.ticket.arrival, func(o *write, arrival uint64) int { return cmp.Compare(o.ticket.arrival, arrival) })
	list.writes = slices.Insert(list.writes, at, w)
	if !list.active {
		list.active = true
		// Retry the first write alone. Meanwhile, the refusals of the writes that were sent right after it can arrive.
		w.alone = true
		go p.drain(list, w.ticket.lane)
	}
}

// drain retries the writes of a wait list in order, batch by batch, until the list is empty.
func (p *Path) drain(list *waitList, lane string) {
	refused := false // after a refusal, each batch waits for its answers, which keeps the order
	for batch := p.nextBatch(list, lane); len(batch) > 0; batch = p.nextBatch(list, lane) {
		if !refused {
			batch = p.sendUnrefused(batch)
		}
		if len(batch) > 0 {
			refused = true
			p.admit(list, batch)
		}
	}
}

// nextBatch removes and returns as many writes from the front of a wait list as can be retried together. If the list is
// empty, nextBatch marks it as inactive. It then also deletes the named lane, unless other publishes are waiting in
// that lane.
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

// canBatch reports whether two refused writes can share one request to the leader for free capacity. They cannot if
// their priority levels or shares differ, or if either is marked to be retried alone. A write that could be a duplicate is never
// batched, because a duplicate needs no capacity.
func (p *Path) canBatch(a, b *write) bool {
	levelA, _, _ := strings.Cut(p.subjectOf(a), ".")
	levelB, _, _ := strings.Cut(p.subjectOf(b), ".")
	return levelA == levelB && a.rules.Share == b.rules.Share && a.rules.Evict == b.rules.Evict && !a.alone && !b.alone && !headers.HasWindow(a.msg.Header) && !headers.HasWindow(b.msg.Header)
}

func (p *Path) subjectOf(w *write) string { return strings.TrimPrefix(w.msg.Subject, p.prefix) }

// admit tries to store a batch of writes that were waiting for free capacity. For as long as a limit refuses them, it
// asks the leader to free capacity and sends them again. It returns when each write has its result, or is back in a
// wait list.
func (p *Path) admit(list *waitList, batch []*write) {
	began, cleaned := time.Now(), false
	for attempts := 0; attempts < maxAttempts; attempts++ {
		waiting := len(batch)
		if batch = p.sendAll(batch); len(batch) < waiting {
			attempts = 0
		}
		if list == &p.shared {
			batch = p.moveToTenantLists(batch)
		}
		if len(batch) == 0 {
			return
		}
		// A working queue always has finished jobs, so a tenant at its share gets only one cleanup.
		atShare := !slices.ContainsFunc(batch, func(w *write) bool { return w.full.Reason != wire.FullShare })
		if atShare && !cleaned {
			answer := p.AskLeader(CapacityRequest{})
			// A ring must not evict for a share before its leader has said whether that share applies.
			if cleaned = answer != NoAnswer || !batch[0].rules.Evict || time.Since(began) >= leaderTimeout; !cleaned {
				time.Sleep(retryPause)
			}
			if answer != Full {
				continue
			}
		}
		if atShare && !batch[0].rules.Evict {
			break
		}
		if len(batch) > 1 && slices.ContainsFunc(batch, func(w *write) bool { return w.full.Reason != wire.FullMessages }) {
			p.requeueSingly(list, batch)
			return
		}
		switch room := p.requestCapacity(batch); {
		case room == Freed:
		case room == NoAnswer && time.Since(began) < leaderTimeout:
			// Perhaps only the answer was lost. Retry the writes before asking again, so that no further jobs are
			// removed needlessly.
			time.Sleep(retryPause)
		case room != NoAnswer && len(batch) > 1: // there may be capacity for some of the writes
			p.requeueSingly(list, batch)
			return
		default:
			refuse(p.sendAll(batch), room) // one last attempt, in case capacity was just freed
			return
		}
	}
	refuse(batch, Full)
}

// refuse fails each of the writes with the error of the limit that refused it. If the leader's answer was LowerThanAll,
// the error says instead that the job's priority is too low to evict other jobs.
func refuse(batch []*write, why CapacityResult) {
	for _, w := range batch {
		if why == LowerThanAll {
			w.full = &wire.FullError{Reason: wire.FullLower}
		}
		w.done(wire.PubAck{}, w.full)
	}
}

// moveToTenantLists keeps tenants that have reached their own limit from delaying other tenants. It finds such tenants
// in the batch, and moves their writes to their own wait lists. It moves their writes from the shared wait list too, so
// that each tenant's order is preserved. It returns the rest of the batch.
func (p *Path) moveToTenantLists(batch []*write) []*write {
	full := map[string]bool{}
	for _, w := range batch {
		if wire.IsTenantLimit(w.full.Reason) {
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

// requeueSingly puts the writes of batch back at the front of their wait list, to be retried one at a time.
func (p *Path) requeueSingly(list *waitList, batch []*write) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range batch {
		w.alone = true
	}
	list.writes = slices.Concat(batch, list.writes)
}

// requestCapacity asks the leader to free capacity for a batch of refused writes. It returns the leader's answer, or
// NoAnswer after leaderTimeout.
func (p *Path) requestCapacity(batch []*write) CapacityResult {
	first := batch[0]
	s := CapacityRequest{Subject: p.subjectOf(first), Messages: len(batch), Evict: first.rules.Evict, Reclaims: first.rules.Reclaims}
	if len(batch) > 1 && (s.Evict || s.Reclaims) && first.rules.Share != 0 {
		for _, w := range batch {
			s.Subjects = append(s.Subjects, p.subjectOf(w))
		}
	}
	switch first.full.Reason {
	case wire.FullBytes:
		s.Messages, s.Bytes = 0, int(first.size())
		s.Evict = s.Evict && first.rules.MaxBytes > 0 // if the size limit is unknown, the message may never fit
	case wire.FullKey:
		s.SameSubject = true
	case wire.FullShare:
		s.SameSubject, s.SameTenant, s.Messages = true, true, int(min(p.Meter.Excess(first.ticket.lane), maxExcess))
	}
	return p.AskLeader(s)
}

// AskLeader asks the leader to free capacity, and returns its answer, or NoAnswer after leaderTimeout.
func (p *Path) AskLeader(s CapacityRequest) CapacityResult {
	answer := make(chan CapacityResult, 1)
	p.leader.MakeRoom(s, func(room CapacityResult) { answer <- room })
	select {
	case room := <-answer:
		return room
	case <-time.After(leaderTimeout): // no answer comes if the agent closes the queue meanwhile
		return NoAnswer
	}
}

// sendAll sends the writes in order, waits for all answers, and returns the writes that a limit has refused.
func (p *Path) sendAll(batch []*write) (left []*write) {
	again := make([]bool, len(batch))
	var all sync.WaitGroup
	atShare := map[string]*wire.FullError{} // by lane, so that no later write overtakes a refused one
	for i, w := range batch {
		if lane := w.ticket.lane; atShare[lane] != nil || !p.isWithinShare(w) {
			w.full = cmp.Or(atShare[lane], w.full)
			atShare[lane], again[i] = w.full, true
			continue
		}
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

// sendOrEnqueue sends one write, and makes it wait for capacity if a limit refuses it.
func (p *Path) sendOrEnqueue(w *write) {
	p.send(w, func(refused bool) {
		if refused {
			p.enqueueRefused(w)
		}
	})
}

// send sends one write, and tells the callback whether the write should wait for capacity. The callback receives true
// if a limit refused the write and freeing capacity could help. If it receives false, the write's own done callback has
// already been given the result.
func (p *Path) send(w *write, then func(refused bool)) {
	p.writer.Store(w.msg, w.rules.Terms, func(ack wire.PubAck, err error) {
		w.permit.Done()
		limit := w.rules.MaxBytes // the stream can have a size limit even if the definition has none
		refused := err != nil && errors.As(err, &w.full) && (w.full.Reason != wire.FullBytes || limit <= 0 || w.size() <= limit)
		if !refused {
			w.done(ack, err)
		}
		then(refused)
	})
}
