package leader

import (
	"errors"
	"slices"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// settleReply is the pending answer to a request with settlements. Several events can trigger it, but it is sent only
// once.
type settleReply struct {
	l        *leader
	list     []queue.Settlement
	statuses []queue.Status
	dead     []uint64      // the jobs that these settlements have failed permanently
	acks     bool          // the request includes an ack
	reply    func(*Answer) // nil once it is sent
}

// handleSettle applies the settlements in r, and replies with their statuses once they are committed. If it replied
// earlier, an app could hear ok for an ack that is never written.
func (l *leader) handleSettle(r *Request, reply func(*Answer)) {
	now := l.w.Now()
	l.q.Heard(now, r.Boot)
	v := &settleReply{l: l, list: r.Settle, statuses: make([]queue.Status, len(r.Settle)), reply: reply}
	timed := !l.fleet.lacks(r.Boot, journal.FeatureIsolation)
	settle := l.q.Settle
	if _, observes := l.tracker.(Observer); l.tracker != nil && !observes {
		settle = l.tracker.Settle
	}
	for i := range r.Settle {
		s := &r.Settle[i]
		s.Timed = timed && s.Boot == r.Boot
		status := settle(now, s)
		switch {
		case status == queue.AlreadySettled && l.m.isDisabled(ruleAckOwner):
			status = queue.OK
		case status == queue.Expired:
			l.proveLeadership()
		case s.Result == queue.Ack:
			v.acks = true
		case status == queue.OK && l.q.State().Back[s.Seq].Final != "":
			v.dead = append(v.dead, s.Seq)
		}
		v.statuses[i] = status
	}
	l.commit(l.trackerOrNoop().Secure(r.Settle, v.statuses, v.handleCommitted))
	if !l.q.HasListing() {
		l.afterReload()
	}
}

// handleCommitted sends the answer once the journal has the settlements. It first waits for their dead letters, so that
// the app can find those immediately. It skips that wait if the request includes an ack or many dead letters are
// queued. It ends the wait after half of Options.Patience, so that the member does not think that the leader is gone.
func (v *settleReply) handleCommitted() {
	if len(v.dead) == 0 || v.acks || v.l.dead.isBacklogged() {
		v.send()
		return
	}
	v.l.whenFinished(&finishWaiter{seqs: v.dead, then: v.send, failed: v.handleDeadLetterFailure})
	v.l.w.After(v.l.m.o.Patience/2, v.l.unlessStopped(v.send))
}

// handleDeadLetterFailure sends the answer after a dead letter could not be stored. If NATS refused the dead letter or
// has no stream for it, the affected jobs get the status Unavailable. A broken or silent connection changes no status,
// because the journal has the settlements and the dead letters follow later.
func (v *settleReply) handleDeadLetterFailure(why error) {
	if v.reply == nil || errors.Is(why, ErrUnanswered) {
		v.send()
		return
	}
	for i := range v.list {
		if seq := v.list[i].Seq; slices.Contains(v.dead, seq) && !v.l.q.State().Finished.Has(seq) {
			v.statuses[i] = queue.Unavailable
		}
	}
	v.send()
}

func (v *settleReply) send() {
	if reply := v.reply; reply != nil {
		v.reply = nil
		reply(v.l.stampAnswer(Answer{Statuses: v.statuses}))
	}
}

// handleAdopt transfers a running job to the sender of r, or replies why the delivery has ended. A refusal waits for a
// journal write, because a deposed leader does not know about its successor's deliveries.
func (l *leader) handleAdopt(r *Request, reply func(*Answer)) {
	status := queue.OK
	if !l.q.Adopt(l.w.Now(), r.Adopt.Seq, r.Adopt.Token, journal.Delivery{Boot: r.Boot, Take: r.Adopt.No}) {
		status = queue.Expired
		if l.q.State().Finished.Has(r.Adopt.Seq) {
			status = queue.AlreadySettled
		}
		if by, why := l.q.State().FinishedBy(r.Adopt.Seq); by == r.Adopt.Token && why == journal.Cancelled {
			status = queue.Cancelled
		}
		l.proveLeadership()
	}
	l.commit(func() { reply(l.stampAnswer(Answer{Statuses: []queue.Status{status}})) })
}
