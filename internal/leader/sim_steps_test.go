package leader

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	simGiveWay  = 100 * ms
	simStepTime = 60 * ms
)

// stepped is a fault profile in which long jobs fill all slots. Between their steps they ask whether to give way, and
// agents ask which jobs have ended, as they do before they delete steps.
func stepped(w *faultProfile) {
	w.stepped, w.slow, w.total = true, 0.2, 4
	w.alsoDefine(func(def *config.Queue) { def.Steps = &config.Steps{GiveWay: simGiveWay} })
}

// runStep lets the handler of a delivery finish one more step, after which it asks the leader whether it may go on.
func (a *simAgent) runStep(h *simHeld) {
	s := a.s
	if !s.w.stepped || s.now+simStepTime >= h.ends {
		return
	}
	isRunning := func() bool { return h.at == a && !h.over && !h.settles }
	a.after(simStepTime, func() {
		if !isRunning() {
			return
		}
		a.member.Do(Do{Delivery: &DeliveryQuery{Seq: h.seq, Token: h.token, GiveWay: true}}, func(answer *Answer) {
			switch {
			case !isRunning():
			case answer == nil || answer.Delivery == nil:
				a.runStep(h)
			case answer.Delivery.Status != queue.OK:
				s.check.refused(h, answer.Delivery.Status)
			case answer.Delivery.GiveWay:
				a.giveWay(h)
			default:
				a.chargeStep(h, fmt.Sprint(h.token, s.now), 2)
				a.runStep(h)
			}
		})
	})
}

// chargeStep asks several times for the same step to be charged. The journal must have each charge that is granted.
func (a *simAgent) chargeStep(h *simHeld, step string, times int) {
	a.member.Do(Do{Steps: &StepRequest{Seq: h.seq, Token: h.token, Charge: &queue.StepCost{Step: step, Cost: 1}}}, func(answer *Answer) {
		if answer != nil && answer.Steps != nil && answer.Steps.Charged && !slices.Contains(h.of.charged, step) {
			a.s.check.fail("free step", "step %s of message %d", step, h.of.id)
		}
		if times > 1 {
			a.chargeStep(h, step, times-1)
		}
	})
}

func (c *check) charged(op *journal.Op) {
	f := c.bySeq[op.Seq]
	if op.Charge.Step != "" && slices.Contains(f.charged, op.Charge.Step) {
		c.fail("charged twice", "step %s of message %d", op.Charge.Step, f.id)
	}
	f.charged = append(f.charged, op.Charge.Step)
}

// giveWay ends a delivery early, with a snooze of 0s.
func (a *simAgent) giveWay(h *simHeld) {
	s := a.s
	s.log("message %d gives way", h.of.id)
	if ran := s.now - h.asked; ran < simGiveWay {
		s.check.fail("gives way too soon", "message %d after %v", h.of.id, ran)
	}
	s.check.pauses++
	h.result, h.delay, h.stop, h.wholeQueue, h.givesWay, h.ends = queue.Snooze, 0, 0, false, true, s.now
	h.settle()
}

// sweepSteps asks the leader now and then which jobs have ended. None of those may ever run again, because the agent
// would delete their steps.
func (a *simAgent) sweepSteps() {
	c := a.s.check
	var seqs []uint64
	for _, f := range c.all {
		if f.given > 0 && !f.swept {
			seqs = append(seqs, f.seq)
		}
	}
	if len(seqs) > 0 {
		a.member.Do(Do{Ended: seqs}, func(answer *Answer) {
			if answer == nil {
				return
			}
			for _, seq := range answer.Ended {
				f := c.bySeq[seq]
				if f.swept = true; !f.finished {
					c.fail("steps lost", "message %d is said to have ended, but the journal does not say so", f.id)
				}
				c.sweeps++
			}
		})
	}
	a.after(a.s.between(10*ms, 200*ms), a.sweepSteps)
}

// The profiles with steps would hold trivially if no job ever gave way and no steps were ever deleted.
func TestSimulatedJobsGiveWayAndAreSwept(t *testing.T) {
	w := fair()
	stepped(&w)
	if c := simulate(0, 0, w, nil); c.pauses == 0 || c.sweeps == 0 {
		t.Errorf("%d jobs gave way, and the steps of %d were deleted; want some of each", c.pauses, c.sweeps)
	}
}
