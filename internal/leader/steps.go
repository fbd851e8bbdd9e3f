package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// StepRequest is a request about the costs or the signals of one job. At most one of Charge, Stored, Signal and Room is set.
// Every request is safe to repeat.
type StepRequest struct {
	Seq    uint64           `json:"seq"`
	Token  journal.Delivery `json:"token,omitzero"`   // with Charge
	Charge *queue.StepCost  `json:"charge,omitempty"` // see [queue.Queue.ChargeStep]
	Stored []queue.StepCost `json:"stored,omitempty"` // see [queue.Queue.CorrectSteps]
	Signal bool             `json:"signal,omitempty"` // see [queue.Queue.Signal]
	Room   *queue.StepRoom  `json:"room,omitempty"`   // concerns all jobs; see [queue.Queue.OfferRoom]

	Deadline time.Time `json:"deadline,omitzero"` // with Signal
}

// StepAnswer is the answer to a [StepRequest].
type StepAnswer struct {
	Status  queue.Status `json:"status,omitempty"` // to Charge: as in [DeliveryAnswer]
	Charged bool         `json:"charged,omitempty"`
	Ended   bool         `json:"ended,omitempty"` // to Signal: the job has ended
}

// handleSteps answers once the journal has confirmed that this agent still leads. A deposed leader would otherwise let a
// step run for free, or lose a wake-up.
func (l *leader) handleSteps(r *StepRequest, reply func(*Answer)) {
	now, a := l.w.Now(), &StepAnswer{}
	switch {
	case r.Charge != nil:
		a.Status = l.q.StatusOf(now, r.Seq, r.Token)
		a.Charged = a.Status == queue.OK && l.q.ChargeStep(now, r.Seq, *r.Charge)
	case r.Stored != nil:
		l.q.CorrectSteps(now, r.Seq, r.Stored)
	case r.Signal:
		l.q.Signal(now, r.Seq, r.Deadline)
		a.Ended = l.q.State().Finished.Has(r.Seq)
	case r.Room != nil: // nothing depends on the answer, so it needs no record
		l.q.OfferRoom(now, *r.Room)
		reply(l.stampAnswer(Answer{Steps: a}))
		return
	default:
		reply(l.stampAnswer(Answer{Refused: unknownRequest}))
		return
	}
	l.proveLeadership()
	l.commit(func() { reply(l.stampAnswer(Answer{Steps: a})) })
	l.makeProgress()
}
