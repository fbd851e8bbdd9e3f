package leader

import (
	"errors"
	"slices"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// settleReply is the answer to a request with settlements. It is sent once.
type settleReply struct {
	l        *leader
	list     []queue.Settlement
	statuses []queue.Status
	dead     []uint64      // the messages that the settlements gave up
	acks     bool          // there are some among the settlements
	reply    func(*Answer) // nil once it is sent
}

func (l *leader) handleSettle(r *Request, reply func(*Answer)) {
	now := l.w.Now()
	l.q.Heard(now, r.Boot)
	v := &settleReply{l: l, list: r.Settle, statuses: make([]queue.Status, len(r.Settle)), reply: reply}
	timed := !l.fleet.lacks(r.Boot, journal.FeatureIsolation)
	for i := range r.Settle {
		s := &r.Settle[i]
		s.Timed = timed && s.Boot == r.Boot
		status := l.q.Settle(now, s)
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

// handleCommitted sends the answer, which the journal now backs. As a courtesy it first waits for the dead letters, so that the app finds
// them, but never with an ack, behind a flood, or for so long that the leader seems gone.
func (v *settleReply) handleCommitted() {
	if len(v.dead) == 0 || v.acks || v.l.dead.isBacklogged() {
		v.send()
		return
	}
	v.l.whenFinished(&finishWaiter{seqs: v.dead, then: v.send, failed: v.handleDeadLetterFailure})
	v.l.w.After(v.l.m.o.Patience/2, v.l.unlessStopped(v.send))
}

// handleDeadLetterFailure ends the wait for the dead letters, and tells the app if NATS refuses them or has no stream that takes them. A connection
// that breaks or falls silent changes no answer: the journal has the settlements, and the dead letters follow.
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
