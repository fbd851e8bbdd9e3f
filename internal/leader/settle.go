package leader

import (
	"errors"
	"slices"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// settleReply is the leader's pending answer to a request that reports job results, such as acks and nacks. Several
// events can trigger the answer, but it is sent only once.
type settleReply struct {
	l        *leader
	list     []queue.Settlement
	statuses []queue.Status
	dead     []uint64      // the jobs that these settlements have failed permanently
	acks     bool          // the request includes an ack
	reply    func(*Answer) // nil once it is sent
}

// handleSettle applies the job results (such as acks and nacks) in the request, and replies with a status for each. It
// replies only once the results are committed to the journal. Otherwise an app could be told that its ack succeeded
// although the ack is never written.
func (l *leader) handleSettle(r *Request, reply func(*Answer)) {
	now := l.w.Now()
	l.q.Heard(now, r.Boot)
	v := &settleReply{l: l, list: r.Settle, statuses: make([]queue.Status, len(r.Settle)), reply: reply}
	for i := range r.Settle {
		s := &r.Settle[i]
		s.Timed = s.Boot == r.Boot
		if s.Result == queue.Snooze && s.Progress == "" { // it may be a pause
			s.Progress = l.reportedProgress(s.Seq)
		}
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

// handleCommitted sends the answer once the journal has recorded the reported job results. If some of the jobs have
// failed permanently, it first waits until their dead letters are stored, so that the app can find them immediately.
//
// That wait is skipped if the request also includes an ack, or if many dead letters are queued. It lasts at most half
// of Options.Patience, so that the requesting agent does not conclude that the leader is gone.
func (v *settleReply) handleCommitted() {
	if len(v.dead) == 0 || v.acks || v.l.dead.isBacklogged() {
		v.send()
		return
	}
	v.l.whenFinished(&finishWaiter{seqs: v.dead, then: v.send, failed: v.handleDeadLetterFailure})
	v.l.w.After(v.l.m.o.Patience/2, v.l.unlessStopped(v.send))
}

// handleDeadLetterFailure sends the answer after a dead letter could not be stored. If NATS refused the dead letter or
// has no stream for it, the affected jobs get the status Unavailable. If the connection broke, NATS did not answer,
// or the dead letter only waits for room in a shared stream, the statuses stay unchanged. The journal already has the job
// results, and the dead letters will be stored later.
func (v *settleReply) handleDeadLetterFailure(why error) {
	if v.reply == nil || errors.Is(why, ErrUnanswered) || lacksRoom(why) {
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
