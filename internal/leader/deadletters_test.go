package leader

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// fullDeadLetterWorld is a World that refuses all dead letters while err is set. It is slow to refuse that of job 1.
type fullDeadLetterWorld struct {
	World
	err error
}

func (w *fullDeadLetterWorld) DeadLetter(m *queue.Message, given journal.Returned, urgent bool, done func(error)) {
	if err := w.err; err != nil {
		delay := ms
		if m.Seq == 1 {
			delay = sec
		}
		w.After(delay, func() { done(err) })
		return
	}
	w.World.DeadLetter(m, given, urgent, done)
}

func TestAnErasureDropsOnlyItsOwnDeadLettersThatLackRoom(t *testing.T) {
	for _, noRoom := range []error{ErrDeadLettersFull, ErrDeadLetterShare} {
		s := newFixture(t, 1)
		a, l := s.agents[0], s.leading().member.lead
		w := &fullDeadLetterWorld{s.leading(), noRoom}
		l.w = monitoredWorld{w, l}
		s.store(1, "p0.k1")
		s.store(1, "p0.k2")
		const erased, other = 1, 2
		a.member.Settle(s.hold(a, 2, queue.Reject), func([]queue.Status) {})
		s.run(2 * sec)

		s.check.all[0].dead = true // the simulation would otherwise miss its dead letter
		var answer *Answer
		a.member.Do(Do{Tenant: &Tenant{Key: new("k1"), Erase: new(uint64(erased))}}, func(r *Answer) { answer = r })
		l.retryDeadLetters() // so the other tenant's write fails while the erasure waits
		s.until("the erasure is answered", func() bool { return answer != nil })
		if finished := &l.q.State().Finished; answer.Tenant.GoneIn == 0 || !finished.Has(erased) || finished.Has(other) {
			t.Fatalf("%v: the answer is %+v, and the finished jobs are %v", noRoom, answer.Tenant, finished)
		}
		w.err = nil
		s.until("the other dead letter is stored", func() bool { return s.srv.dead[other] != nil })
		if len(s.srv.dead) != 1 {
			t.Errorf("%v: there are %d dead letters, want 1", noRoom, len(s.srv.dead))
		}
	}
}
