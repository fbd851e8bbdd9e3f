package leader

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// Append implements World.
func (w *stubWorld) Append(last uint64, record []byte, done func(uint64, error)) {
	r, _ := journal.Decode(record)
	w.records = append(w.records, journal.Entry{Seq: last + 1, Record: r})
	w.soon = append(w.soon, func() { done(last+1, nil) })
}

// Last implements World.
func (w *stubWorld) Last(done func([]byte, uint64, error)) {
	var data []byte
	if n := len(w.records); n > 0 {
		data = w.records[n-1].Encode(nil)
	}
	seq := uint64(len(w.records))
	w.soon = append(w.soon, func() { done(data, seq, nil) })
}

// Soon implements World.
func (w *stubWorld) Soon(f func()) { w.soon = append(w.soon, f) }

// MaxPayload implements World.
func (w *stubWorld) MaxPayload() int { return 1 << 20 }

// settle makes the calls that are due at once.
func (w *stubWorld) settle() {
	for turn := 0; len(w.soon) > 0; turn = testloop.Next(turn) {
		f := w.soon[0]
		w.soon = w.soon[1:]
		f()
	}
}

// leaderOf returns a leader that serves a queue of one level.
func leaderOf(w World, state *journal.State) *leader {
	m := &Member{w: w, log: hclog.NewNullLogger(), o: Options{Beat: time.Second, Patience: 2 * time.Second, Snapshot: 4 << 20}}
	l := m.newLeader(wal.Head{})
	l.phase, l.q = serving, queue.New(config.Queue{Levels: 1}, state, w.Now(), nil)
	l.log.Open(state)
	return l
}

// drainCounter counts how often the history is tried again.
type drainCounter struct {
	noopTracker
	times int
}

func (d *drainCounter) Drain(func()) { d.times++ }

// slowAppendWorld is a stubWorld whose records take a while.
type slowAppendWorld struct {
	stubWorld
	takes, passed time.Duration
}

func (w *slowAppendWorld) Now() time.Time { return w.stubWorld.Now().Add(w.passed) }

func (w *slowAppendWorld) Append(last uint64, record []byte, done func(uint64, error)) {
	w.passed += w.takes
	w.stubWorld.Append(last, record, done)
}

func TestTheHistoryIsTriedAgainAfterNATSStoodStill(t *testing.T) {
	for takes, want := range map[time.Duration]int{ms: 0, 3 * sec: 1} {
		w, history := &slowAppendWorld{takes: takes}, &drainCounter{}
		l := leaderOf(w, journal.NewState())
		l.tracker = history
		l.log.Force()
		l.commit(nil)
		w.settle()
		if history.times != want || len(w.records) != 1 {
			t.Errorf("after %d records of %v: %d times, want %d", len(w.records), takes, history.times, want)
		}
	}
}

// In a full store, an ack takes effect by deleting its message. If the journal went on listing that message, the next leader
// would subtract it from the jobs that wait.
func TestJobsAreCountedRightAfterTheStoreWasFullForAMoment(t *testing.T) {
	for _, listsAtOnce := range []bool{false, true} {
		s := newFixture(t, 1)
		s.store(4, "p0.k1")
		a := s.leading()
		acks := s.hold(a, 2, queue.Ack)[1:] // the first job goes on running, so no purge reaches the second
		s.w.room = 1
		acked := false
		a.member.Settle(acks, func([]queue.Status) { acked = true })
		s.until("the ack is answered", func() bool { return acked })
		s.w.room = 0
		l := a.member.lead
		if listsAtOnce {
			a.run(l.startListing)
		}
		s.run(10 * sec)
		expect.Equal(t, "the finished messages in the journal", l.q.State().Remains.Len(), 0)
		expect.Equal(t, "the waiting jobs", l.q.Pulse(a.Now()).Waiting, 2)
	}
}

// An embedded server is restarted after its disk has failed, and that ends the term of a leader whose store is full.
func TestDecisionsOutlastATermThatEndsInAFullStore(t *testing.T) {
	for _, terms := range []int{1, 3} {
		s := newFixture(t, 1)
		s.store(4, "p0.k1")
		a := s.leading()
		list := s.hold(a, 3, queue.Ack)
		settle := func(how queue.Settlement) {
			answered := false
			a.member.Settle([]queue.Settlement{how}, func([]queue.Status) { answered = true })
			s.until("the result is answered", func() bool { return answered })
		}
		paused := list[2]
		paused.Result, paused.Pause, paused.Delay = queue.Snooze, journal.ForSignal, time.Hour
		settle(paused)
		s.w.room = 1
		settle(list[1]) // the first job goes on running, so no purge reaches the second
		confirmed := false
		a.member.Do(Do{Steps: &StepRequest{Seq: paused.Seq, Signal: true}}, func(*Answer) { confirmed = true })
		s.until("the signal is confirmed", func() bool { return confirmed })
		for range terms - 1 { // these candidates find the store full
			a.run(a.member.Reconnected)
			s.run(3 * sec)
		}
		a.run(a.member.Reconnected)
		s.w.room = 0
		s.run(20 * sec)
		q := a.member.lead.q
		expect.Equal(t, "the lost jobs", q.State().Losses().Lost, 0)
		expect.Equal(t, "the waiting jobs, with the one that has its signal", q.Pulse(a.Now()).Waiting, 2)
		expect.Equal(t, "the running jobs", q.Pulse(a.Now()).InFlight, 1)
		expect.Equal(t, "the decisions that are still unwritten", a.member.lead.log.Unwritten() != nil, false)
	}
}
