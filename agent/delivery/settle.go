package delivery

import (
	"cmp"
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

// settleCall is one Settle. All fields but done are guarded by the book's lock.
type settleCall struct {
	results  []api.SettleResult
	pending  int           // results that are still due, and one for Settle itself while it starts them
	done     chan struct{} // closed when open is 0
	acks     []ack
	progress []progress
	returns  []pendingReturn
	foreign  []foreignSettlement
}

// ack is a delivery with the settlement that finishes it.
type ack struct {
	*entry
	settlement *Settlement
}

// progress is what an extension says of its job; "" is nothing.
type progress struct {
	m     *broker.Message
	value api.JSON
}

// waiter is a place in a call's answer.
type waiter struct {
	c *settleCall
	i int
}

// Settle carries out settlements and answers them in order. It blocks until every outcome is known, or until ctx ends:
// what is still due then is answered unavailable, and goes on.
func (b *Book) Settle(ctx context.Context, list []Settlement) []api.SettleResult {
	_, results := b.Begin(list)
	return results(ctx, never)
}

// RejectDamaged rejects a delivery whose payload nobody can read. The message goes to the dead letters, as if an app had rejected it. The
// call blocks as Settle does.
func (b *Book) RejectDamaged(ctx context.Context, d *Delivery, reason string) {
	b.mu.Lock()
	b.counts.Damaged++
	b.mu.Unlock()
	b.Settle(ctx, []Settlement{{token: d.Token, result: api.Reject, delay: queue.Backoff, reason: reason}})
}

// Begin is Settle in two steps: results is the one that blocks, at most for a time. done is closed when every outcome is known.
func (b *Book) Begin(list []Settlement) (done <-chan struct{}, results func(context.Context, time.Duration) []api.SettleResult) {
	c := &settleCall{results: make([]api.SettleResult, len(list)), pending: 1, done: make(chan struct{})}
	b.mu.Lock()
	now := b.now()
	for i := range list {
		c.results[i].Token = list[i].token
		b.beginLocked(waiter{c, i}, &list[i], now)
	}
	b.returnJobsLocked(c.returns)
	b.mu.Unlock()

	for rest := c.acks; len(rest) > 0; {
		n := 1
		for n < min(len(rest), leader.MaxSettle) && rest[n].canBatchWith(rest[0]) {
			n++
		}
		b.sendAcks(rest[:n])
		rest = rest[n:]
	}
	b.reportProgress(c.progress...)
	for _, o := range c.foreign {
		b.settleForeign(o)
	}

	b.mu.Lock()
	c.decrementLocked()
	b.mu.Unlock()
	return c.done, func(ctx context.Context, most time.Duration) []api.SettleResult {
		late := time.NewTimer(most)
		defer late.Stop()
		select {
		case <-c.done:
			return c.results
		case <-late.C:
		case <-ctx.Done():
		}
		return b.partialResults(c)
	}
}

// beginLocked starts one settlement, and answers it when the answer is known already.
func (b *Book) beginLocked(w waiter, s *Settlement, now instant) {
	e := b.byToken[s.token]
	if e == nil {
		if id, ok := b.tokens.parse(s.token); ok {
			if waiting, unconfirmed := b.unconfirmed[id]; unconfirmed {
				b.unconfirmed[id] = appendForeignLocked(waiting, w, s)
				return
			}
			if f := b.outcomes.lookup(id, now); f != outcomeUnknown {
				w.setLocked(f.status())
				return
			}
		}
		w.c.foreign = appendForeignLocked(w.c.foreign, w, s)
		return
	}
	if e.state != live { // somebody was faster: the answer depends on what becomes of that
		w.c.pending++
		e.duplicates = append(e.duplicates, w)
		return
	}
	if !e.holdsConsumerLease() {
		w.setLocked(api.StatusLeaseLost)
		w.c.returns = append(w.c.returns, b.revokeLocked(e))
		return
	}
	if e.orphaned() { // whoever knows its token has got it
		e.written = !b.leaving
		w.c.returns = append(w.c.returns, b.markLostLocked(e, outcomeExpired, SessionLost, sessionEnded))
		w.setLocked(api.StatusExpired)
		return
	}
	b.checkLimitLocked(e, now)
	switch {
	case s.result == api.Extend:
		b.extendLocked(w, e, s, now)
	case s.result == api.Ack && e.revoked != api.RevokedTimeout:
		w.c.pending++
		e.state, e.settler, e.settledAt = finishing, w, now
		w.c.acks = append(w.c.acks, ack{e, s})
	default:
		b.nackLocked(w, e, s, now)
	}
}

// extendLocked moves the deadline of a live delivery, unless its app was told to stop.
func (b *Book) extendLocked(w waiter, e *entry, s *Settlement, now instant) {
	switch e.revoked {
	case api.RevokedCancelled:
		w.setLocked(api.StatusCancelled)
		return
	case api.RevokedTimeout:
		w.setLocked(api.StatusExpired)
		return
	}
	b.counts.Extended++
	e.renewedAt, e.deadline = now, now+cmp.Or(s.lease, e.lease)
	b.scheduleExpiryLocked(e.deadline)
	w.c.progress = append(w.c.progress, progress{e.m, s.progress})
	w.setLocked(api.StatusOK)
}

// reportProgress passes on the progress that came with extensions.
func (b *Book) reportProgress(list ...progress) {
	for _, p := range list {
		if p.value != "" {
			b.leaders.Progress(p.m, p.value)
		}
	}
}

// nackLocked gives a message back, or up, by its app's word.
func (b *Book) nackLocked(w waiter, e *entry, s *Settlement, now instant) {
	w.c.pending++
	b.unlinkLocked(e)
	e.state, e.settler, e.settledAt = returning, w, now
	ret := pendingReturn{m: e.m, entry: e, settlement: s.toQueueSettlement(), result: Nacked}
	switch {
	case e.revoked == api.RevokedTimeout:
		ret = e.timeoutReturn(s.cost)
	case s.result == api.Reject:
		ret.result = Rejected
	case s.result == api.Snooze:
		ret.result = Snoozed
	}
	ret.fromApp = true
	w.c.returns = append(w.c.returns, ret)
}

// canBatchWith reports whether two acks can go to the leader together.
func (a ack) canBatchWith(o ack) bool {
	return a.owner == o.owner && a.m.Queue == o.m.Queue && !a.hasOutput() && !o.hasOutput()
}

func (a ack) hasOutput() bool { return a.settlement.output != "" }

// sendAcks has the leader end deliveries of one queue and one owner.
func (b *Book) sendAcks(acks []ack) {
	messages := make([]*broker.Message, len(acks))
	how := make([]queue.Settlement, len(acks))
	for i, a := range acks {
		messages[i], how[i] = a.m, a.settlement.toQueueSettlement()
	}
	b.leaders.Finish(messages, how, func(answers []api.Status) {
		// The owner hears of it first: a pull that brought the settlements goes on when it is answered, and may need the slots.
		acks[0].owner.Released(messages[0].Queue, len(acks), queue.Ack)
		for i, e := range acks {
			b.observeEnd(e.m, finalResult(Acked, answers[i]), e.deliveredAt, e.settledAt)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		now := b.now()
		b.decrementInFlightLocked(len(acks)) // whoever gets the answer finds the messages not in flight any more
		for i, e := range acks {
			if answers[i] == api.StatusOK {
				b.counts.Acked++
			}
			b.completeSettlementLocked(e.entry, answers[i], now)
		}
	})
}

// completeSettlementLocked ends a delivery after its leader's answer. It answers the settlement that the leader carried out, and those that came
// meanwhile.
func (b *Book) completeSettlementLocked(e *entry, st api.Status, now instant) {
	others, f := st, outcomeUnknown // whoever asks again is answered by the leader
	switch st {
	case api.StatusOK, api.StatusAlreadySettled:
		others, f = api.StatusAlreadySettled, outcomeSettled
	case api.StatusExpired:
		f = outcomeExpired
	case api.StatusLeaseLost:
		f = outcomeLeaseLost
		b.notifyRevokedLocked(e, "lease_lost")
	case api.StatusCancelled:
	default:
		b.counts.Unavailable++
	}
	e.settler.resolveLocked(st)
	for _, w := range e.duplicates {
		w.resolveLocked(others)
	}
	e.settler, e.duplicates = waiter{}, nil
	b.closeLocked(e, f, now)
}

func (w waiter) setLocked(s api.Status) { w.c.results[w.i].Status = s }

// resolveLocked sets an answer that was still due.
func (w waiter) resolveLocked(s api.Status) {
	w.setLocked(s)
	w.c.decrementLocked()
}

func (c *settleCall) decrementLocked() {
	if c.pending--; c.pending == 0 {
		close(c.done)
	}
}

// partialResults returns the answers that are known by now. c lives on until the others are.
func (b *Book) partialResults(c *settleCall) []api.SettleResult {
	b.mu.Lock()
	defer b.mu.Unlock()
	results := make([]api.SettleResult, len(c.results))
	copy(results, c.results)
	for i := range results {
		if results[i].Status == "" {
			results[i].Status = api.StatusUnavailable
			b.counts.Unavailable++
		}
	}
	return results
}
