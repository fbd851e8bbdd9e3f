package leader

import (
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// This file answers the questions that agents ask for the sake of jobs' steps.

// DeliveryQuery asks the leader whether a delivery is still running.
type DeliveryQuery struct {
	Seq   uint64           `json:"seq"`
	Token journal.Delivery `json:"token"`
	// GiveWay also asks whether the job should give up its slot; see [queue.Queue.GiveWay].
	GiveWay bool `json:"give_way,omitempty"`
}

// DeliveryAnswer is the answer to a [DeliveryQuery].
type DeliveryAnswer struct {
	// Status is [queue.OK] while the delivery is running, and otherwise says why it is not.
	Status  queue.Status `json:"status"`
	GiveWay bool         `json:"give_way,omitempty"`
}

// handleDeliveryQuery answers at once if the delivery is running. A wrong answer from a deposed leader then costs at
// most one needless step or pause. Any other answer makes the app abandon its job, so the journal must confirm it first.
func (l *leader) handleDeliveryQuery(d *DeliveryQuery, reply func(*Answer)) {
	now := l.w.Now()
	a := &DeliveryAnswer{Status: l.q.StatusOf(now, d.Seq, d.Token)}
	if a.Status != queue.OK {
		l.proveLeadership()
		l.commit(func() { reply(l.stampAnswer(Answer{Delivery: a})) })
		return
	}
	l.q.NoteProgress(now) // the job is between two steps
	a.GiveWay = d.GiveWay && l.q.GiveWay(now, d.Seq)
	reply(l.stampAnswer(Answer{Delivery: a}))
}

// handleEnded tells an agent which of the given jobs have ended. The agent deletes their steps, so the reply waits
// until the journal has recorded those ends. Otherwise the next leader could run one of the jobs again.
func (l *leader) handleEnded(seqs []uint64, proveUnfinished bool, reply func(*Answer)) {
	var ended, givenUp []uint64
	for _, seq := range seqs {
		if l.q.State().Finished.Has(seq) {
			ended = append(ended, seq)
		} else if l.q.State().Back[seq].Final != "" {
			givenUp = append(givenUp, seq)
		}
	}
	if proveUnfinished && len(ended) < len(seqs) {
		l.proveLeadership()
	}
	l.commit(func() { reply(l.stampAnswer(Answer{Ended: ended, GivenUp: givenUp})) })
}
