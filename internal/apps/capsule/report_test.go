package capsule

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/leader/inflight"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// slotSession is a worker's session that declares its slots, unless it has 0.
type slotSession struct {
	r       *rig
	ctx     context.Context
	end     func()
	worker  inflight.Worker
	slots   int
	overdue int
}

func (s *slotSession) Overdue() int { return s.overdue }

func (r *rig) slotSession(slots int) *slotSession {
	s := &slotSession{r: r, slots: slots}
	s.ctx, s.end = context.WithCancel(r.t.Context())
	return s
}

func (s *slotSession) pull(most int) []*broker.Message {
	got, err := s.r.Pull(s.ctx, Request{Max: most, Wait: 10 * time.Millisecond, Worker: &s.worker, Session: s.ctx, Slots: s.slots, Handlers: s})
	if err != nil {
		s.r.t.Error(err)
	}
	return got
}

// wantSlotsDuringPull checks the slots while a pull of the session is being served, as a take sees them.
func (s *slotSession) wantSlotsDuringPull(when string, most, want int, others spare.OtherQueues) {
	s.r.set("a", func(seat *fakeSeat) {
		seat.after = func() { s.r.wantSlots(when, "a", spare.Report{Slots: want, Others: others}) }
	})
	time.Sleep(poll)
	s.pull(most)
}

func (r *rig) wantSlots(when, queue string, want spare.Report) {
	r.t.Helper()
	expect.Equal(r.t, "the slots "+when, r.Slots(queue), want)
}

func TestTheSlotsFollowTheSessions(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.wantSlots("without workers", "a", spare.Report{})
		one, two := r.slotSession(4), r.slotSession(8)
		r.publish("a", 1)
		one.pull(4)
		r.wantSlots("until the worker pulls again", "a", spare.Report{Slots: 1})
		one.pull(3)
		r.wantSlots("of one worker", "a", spare.Report{Slots: 4})
		r.wantSlots("for another queue", "other", spare.Report{})
		two.pull(8)
		r.wantSlots("beyond the concurrency", "a", spare.Report{Slots: 10})
		time.Sleep(askingFor)
		two.slots = 0
		two.pull(8)
		r.wantSlots("once a worker has stopped pulling", "a", spare.Report{Slots: 1 + 8})
		two.end()
		r.wantSlots("at the moment when a session ends", "a", spare.Report{Slots: 1})
		r.Drain()
		r.wantSlots("during a drain", "a", spare.Report{})
	})
}

func TestOverdueHandlersTakeSlotsAwayUnlessTheWorkerAsksForThem(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		s := r.slotSession(8)
		r.publish("a", 1)
		s.pull(8)
		s.overdue = 3
		s.wantSlotsDuringPull("beside three overdue handlers", 2, 5, spare.OtherQueues{})
		s.wantSlotsDuringPull("if one of them has ended without a result", 5, 6, spare.OtherQueues{})
		s.wantSlotsDuringPull("if the worker asks for more than it has declared", 20, 8, spare.OtherQueues{})
	})
}

func TestAWorkerWithoutSlotsLeavesTheSizeUnknown(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.publish("a", 1)
		running := r.slotSession(0).pull(1)
		time.Sleep(time.Minute)
		r.wantSlots("while its job runs", "a", spare.Report{Slots: 1, Undeclared: 1, Unknown: true, Exempt: true})
		r.ack(running...)
		r.wantSlots("once it has gone", "a", spare.Report{})
	})
}

func TestAStandbyAddsNoSlots(t *testing.T) {
	runWithRig(t, 10, []string{"a"}, func(r *rig) {
		r.SetBackOff("a", true)
		r.slotSession(4).pull(4)
		r.wantSlots("of a standby", "a", spare.Report{})
	})
}

func TestAnotherQueuesSlotsAreNotFreeUnlessItWouldTakeAll(t *testing.T) {
	runWithRig(t, 10, []string{"a", "b"}, func(r *rig) {
		s := r.slotSession(8)
		r.publish("b", 1, 2)
		s.pull(8)
		r.publish("b", 3, 4, 5)
		s.wantSlotsDuringPull("beside two jobs of another queue", 1, 6, spare.OtherQueues{Running: 2})
		s.wantSlotsDuringPull("after one full take", 1, 5, spare.OtherQueues{Running: 3})
		s.wantSlotsDuringPull("beside a backlog", 1, 8, spare.OtherQueues{Running: 4, Counted: 4})
	})
}
