package delivery

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// settleCall holds the state of one call of [Book.Settle] or [Book.Begin], which applies a list of job results from an
// app. Book.mu guards all fields except the done channel.
type settleCall struct {
	results  []api.SettleResult
	pending  int           // results still missing, plus one while Begin is starting the settlements
	done     chan struct{} // closed when pending reaches 0
	acks     []ack
	progress []progress
	returns  []pendingReturn
	foreign  []foreignSettlement

	abandoned bool // the caller has stopped waiting
}

// progress is the progress report that came with a lease extension. An empty value means that there was none.
type progress struct {
	m     *broker.Message
	value api.JSON
}

// waiter identifies where to store the status of one settlement (an app's ack, nack or other report). It holds the call
// that the settlement belongs to, and the settlement's index in that call.
type waiter struct {
	c *settleCall
	i int
}

// addWaiterLocked adds the repeat of a settlement to a list of such repeats. It drops those whose callers have stopped
// waiting, so that the list does not grow while a queue has no leader.
func addWaiterLocked(list []waiter, w waiter) []waiter {
	return append(slices.DeleteFunc(list, func(old waiter) bool { return old.c.abandoned }), w)
}

// Settle applies what an app reports about its jobs (ack, nack, reject, snooze or extend), and returns the status of
// each report in the same order. It blocks until every status is known or ctx ends. Reports that are still pending then
// get the status unavailable, but continue in the background.
func (b *Book) Settle(ctx context.Context, list []Settlement) []api.SettleResult {
	_, results := b.Begin(list)
	return results(ctx, never)
}

// RejectDamaged rejects a delivery whose payload cannot be read. The job becomes a dead letter, as if the app had
// rejected it. The call blocks like Settle.
func (b *Book) RejectDamaged(ctx context.Context, d *Delivery, reason string) {
	b.mu.Lock()
	b.counts.Damaged++
	b.mu.Unlock()
	b.Settle(ctx, []Settlement{{token: d.Token, result: api.Reject, delay: queue.Backoff, reason: reason}})
}

// Begin is the non-blocking form of [Book.Settle]: it starts applying an app's reports about its jobs, and returns at
// once. The returned channel is closed when every report has its status. The returned function waits for the statuses
// like Settle, but for at most the given duration.
func (b *Book) Begin(list []Settlement) (done <-chan struct{}, results func(context.Context, time.Duration) []api.SettleResult) {
	done, results, acks := b.BeginForPull(list)
	acks.Flush()
	return done, results
}

// BeginForPull is like [Book.Begin], for the reports that come with a pull. If only ordinary acks have to go to the
// leaders, it frees their slots and queues them, so that the pull's take can travel with them. The caller must then
// flush them. Otherwise the last result is nil.
func (b *Book) BeginForPull(list []Settlement) (done <-chan struct{}, results func(context.Context, time.Duration) []api.SettleResult, queued *QueuedAcks) {
	c := &settleCall{results: make([]api.SettleResult, len(list)), pending: 1, done: make(chan struct{})}
	b.mu.Lock()
	now := b.now()
	for i := range list {
		s := &list[i]
		if s.invalid {
			c.results[i] = api.SettleResult{Token: s.token, Status: api.StatusInvalid, Error: s.mistake}
			continue
		}
		c.results[i] = api.SettleResult{Token: s.token, Dropped: s.tooLarge}
		b.beginLocked(waiter{c, i}, s, now)
	}
	b.returnJobsLocked(c.returns)
	onlyAcks := c.pending == 1+len(c.acks) && len(c.returns) == 0
	b.mu.Unlock()

	queued = b.startAcks(c.acks, onlyAcks)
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
	}, queued
}

// beginLocked starts applying one settlement, which is an app's report about a job, such as an ack. If the status is
// already known, beginLocked stores it through the waiter w. Otherwise it counts the settlement as pending, and adds
// any request for the queue's leader to the waiter's call.
func (b *Book) beginLocked(w waiter, s *Settlement, now instant) {
	if s.result == api.Nack && b.lapsed[s.token] {
		s.stop = queue.AgentStop
	}
	e := b.byToken[s.token]
	if e == nil {
		b.settleOverdueLocked(s.token, s.result)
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
	if e.state != live { // another settlement came first, and its result decides this one
		w.c.pending++
		e.duplicates = addWaiterLocked(e.duplicates, w)
		return
	}
	if !e.holdsConsumerLease() {
		w.setLocked(api.StatusLeaseLost)
		w.c.returns = append(w.c.returns, b.revokeLocked(e))
		b.settleOverdueLocked(e.token, s.result)
		return
	}
	if e.orphaned() { // the app knows the token, so it did receive the job
		e.written = !b.leaving
		w.c.returns = append(w.c.returns, b.markLostLocked(e, outcomeExpired, SessionLost, sessionEnded))
		w.setLocked(api.StatusExpired)
		return
	}
	b.checkLimitLocked(e, now)
	switch {
	case s.result == api.Extend:
		st := b.extendLocked(e, s.lease, now)
		if st == api.StatusOK {
			b.counts.Extended++
			w.c.progress = append(w.c.progress, progress{e.m, s.progress})
		}
		w.setLocked(st)
	case s.result == api.Ack && e.revoked != api.RevokedTimeout:
		w.c.pending++
		e.state, e.settler, e.settledAt = finishing, w, now
		w.c.acks = append(w.c.acks, ack{e, s})
	default:
		b.nackLocked(w, e, s, now)
	}
}

// extendLocked starts a new lease for a job that its worker has extended. With 0, it is as long as the first one. An adopted
// job also joins its worker's session, which the clients open before they extend. If the app has been told to stop the job,
// the status is cancelled or expired, and the lease stays as it is.
func (b *Book) extendLocked(e *entry, lease time.Duration, now instant) api.Status {
	e.unclaimed = false
	switch e.revoked {
	case api.RevokedCancelled:
		return api.StatusCancelled
	case api.RevokedTimeout:
		return api.StatusExpired
	}
	e.renewedAt, e.deadline = now, now+cmp.Or(lease, e.lease)
	b.scheduleExpiryLocked(e.deadline)
	if e.detached() && !b.closed && b.attachLocked(e) {
		m, worker := e.m, e.session.Worker
		b.loops.Go(func() { b.leaders.JoinWorker(m, worker) })
	}
	return api.StatusOK
}

// reportProgress forwards the non-empty progress reports to the leaders of their queues.
func (b *Book) reportProgress(list ...progress) {
	for _, p := range list {
		if p.value != "" {
			b.leaders.Progress(p.m, p.value)
		}
	}
}

// nackLocked starts applying a nack, reject or snooze. It adds the job to the list of jobs that the waiter's call will
// hand back to the queue's leader. If the attempt has reached its time limit, the leader is told of a timeout instead
// of the app's result.
func (b *Book) nackLocked(w waiter, e *entry, s *Settlement, now instant) {
	w.c.pending++
	b.unlinkLocked(e)
	e.state, e.settler, e.settledAt = returning, w, now
	ret := pendingReturn{m: e.m, entry: e, settlement: s.toQueueSettlement(), result: Nacked}
	switch {
	case s.result == api.Unstarted:
		ret.result = Unstarted
	case e.revoked == api.RevokedTimeout && s.stop != queue.AgentStop: // see Book.lapsed
		ret = e.timeoutReturn(s.cost)
	case isInKindGrace(e, s):
		ret.result, ret.settlement = Snoozed, putOff(e, s)
	case s.result == api.Reject:
		ret.result, ret.failed = Rejected, s.cause == api.CauseError
	case s.result == api.Snooze:
		ret.result = Snoozed
	}
	ret.fromApp = true
	w.c.returns = append(w.c.returns, ret)
}

// completeSettlementLocked ends a delivery once the queue's leader has replied to the app's result (such as an ack)
// with the status st. It answers the request that reported the result, and any further requests for the same delivery
// that arrived in the meantime.
func (b *Book) completeSettlementLocked(e *entry, st api.Status, now instant) {
	others, f := st, outcomeUnknown // with outcomeUnknown, a repeated settlement goes to the leader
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

// noteOutputLocked records whether the output of the ack s is missing from sent, which [Leaders.Finish] has had.
func (w waiter) noteOutputLocked(s *Settlement, sent *queue.Settlement) {
	if s.output != "" && sent.OutputDropped {
		w.c.results[w.i].Dropped = api.DroppedOutput
	}
}

// resolveLocked stores the status of one pending report from an app, such as an ack. If no other report of the same
// call is pending, it completes the call.
func (w waiter) resolveLocked(s api.Status) {
	w.setLocked(s)
	w.c.decrementLocked()
}

func (c *settleCall) decrementLocked() {
	if c.pending--; c.pending == 0 {
		close(c.done)
	}
}

// partialResults returns a copy of the call's statuses, for a caller that has stopped waiting. Job results that are
// still being applied get the status unavailable, but continue in the background.
func (b *Book) partialResults(c *settleCall) []api.SettleResult {
	b.mu.Lock()
	defer b.mu.Unlock()
	c.abandoned = true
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
