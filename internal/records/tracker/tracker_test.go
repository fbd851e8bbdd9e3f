package tracker

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

// newOfflineTracker returns the tracker of a queue without history. It has no NATS, and its loop is closed, so the test owns it.
func newOfflineTracker(tb testing.TB) *Tracker {
	return newOfflineTrackerFor(tb, config.Queue{Name: "q", Levels: 1})
}

func newOfflineTrackerFor(tb testing.TB, def config.Queue) *Tracker {
	closed := loop.New()
	closed.Close()
	q := queue.New(def, journal.NewState(), time.Now(), nil)
	t := New(Dependencies{Loop: closed, Life: tb.Context()}, leader.Term{Queue: q})
	<-t.loop.Ctx.Done() // A term ends with its loop, but the test takes the loop's place.
	t.loop.Ctx, t.stop = context.WithCancel(context.Background())
	tb.Cleanup(t.Stop)
	return t
}

// attemptRunner returns a function that starts the next job, and ends its attempt with an operation.
func attemptRunner(t *Tracker, end journal.Op) func() {
	m := &queue.Message{ID: "order-17", Line: "d.acme", Stored: time.Now()}
	out := journal.Op{Kind: journal.Out, Line: m.Line, Attempt: 1}
	return func() {
		m.Seq++
		out.Seq, end.Seq = m.Seq, m.Seq
		t.Stored(m)
		t.onTransition(queue.Transition{Seq: m.Seq, Op: &out, Message: m})
		t.onTransition(queue.Transition{Seq: m.Seq, Op: &end, Out: journal.Running{Line: m.Line, Attempt: 1}})
	}
}

func TestWithoutHistoryAJobLeavesNothing(t *testing.T) {
	tracker := newOfflineTracker(t)
	allocations := testing.AllocsPerRun(1000, attemptRunner(tracker, journal.Op{Kind: journal.Done, Why: journal.Acked}))
	kept := len(tracker.attempts.running) + len(tracker.recorder.pending)
	for range tracker.index.Places(idkeeper.Queued, 0, nil, "") {
		kept++
	}
	proceeded := false
	tracker.Before(func() { proceeded = true })
	if allocations > 0 || kept > 0 || !proceeded {
		t.Errorf("%v allocations a job, %d entries kept, the journal proceeds at once: %v", allocations, kept, proceeded)
	}
}

func TestAfterADrainTheJournalWaitsForASlowWriteAgain(t *testing.T) {
	tracker := newOfflineTracker(t)
	r := &tracker.recorder
	r.recorded, r.writing, r.slow = 1, true, true
	r.gate.Require(1)
	tracker.Drain(func() {})
	proceeded := false
	tracker.Before(func() { proceeded = true })
	if proceeded {
		t.Error("the journal goes on without the entry")
	}
	r.written = 1
	if tracker.finishWrite(nil, nil); !proceeded {
		t.Error("the journal waits although the entry is stored")
	}
}

func TestTheDeliveryWaitsForAStartAndTheJournalForAnEnd(t *testing.T) {
	tracker := newOfflineTrackerFor(t, config.Queue{Name: "q", Levels: 1, History: &config.History{}})
	r := &tracker.recorder
	r.writing = true // the test plays the write
	var order []string
	note := func(event string) func() { return func() { order = append(order, event) } }
	store := func() {
		note("history")()
		r.written, r.pending = r.recorded, nil
		tracker.releaseWaiters()
	}
	m := &queue.Message{Seq: 1, Line: "d.acme", Stored: time.Now()}

	tracker.onTransition(queue.Transition{Seq: 1, Op: &journal.Op{Kind: journal.Out, Seq: 1, Attempt: 1}, Message: m})
	deliver := tracker.AfterStarts(note("delivery"))
	tracker.Before(note("journal"))
	deliver()
	store()

	end := &journal.Op{Kind: journal.Done, Seq: 1, Why: journal.Acked}
	tracker.onTransition(queue.Transition{Seq: 1, Op: end, Out: journal.Running{Line: m.Line, Attempt: 1}})
	tracker.Before(note("journal"))
	store()

	if got, want := strings.Join(order, " "), "journal history delivery history journal"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyAPlainAckIsWrittenBesideItsRecord(t *testing.T) {
	const beside, before = "record history answer next", "history record next answer"
	for name, c := range map[string]struct {
		why     string
		attempt int
		ack     queue.Settlement
		want    string
	}{
		"a plain ack":     {journal.Acked, 1, queue.Settlement{}, beside},
		"an output":       {journal.Acked, 1, queue.Settlement{Output: "1"}, before},
		"a failure":       {journal.Acked, 1, queue.Settlement{Failed: true, Reason: "no route"}, before},
		"a log of steps":  {journal.Acked, 1, queue.Settlement{StepLog: new(api.StepLog)}, before},
		"a later attempt": {journal.Acked, 2, queue.Settlement{}, before},
		"a cancelled job": {journal.Cancelled, 1, queue.Settlement{}, before},
	} {
		tracker := newOfflineTrackerFor(t, config.Queue{Name: "q", Levels: 1, History: &config.History{MaxOutput: 10}})
		tracker.term.Restorable = func() bool { return true }
		r := &tracker.recorder
		r.writing = true // the test plays the write
		var order []string
		note := func(event string) func() { return func() { order = append(order, event) } }
		c.ack.Result = queue.Ack
		end := &journal.Op{Kind: journal.Done, Seq: 1, Why: c.why}
		tracker.onTransition(queue.Transition{Seq: 1, Op: end, Out: journal.Running{Line: "d.acme", Attempt: c.attempt}, Settlement: &c.ack})
		answer := tracker.Secure(nil, nil, note("answer"))
		tracker.Before(note("record"))
		if c.want == beside {
			answer()
		}
		tracker.Before(note("next"))
		note("history")()
		r.written, r.pending = r.recorded, nil
		if tracker.releaseWaiters(); c.want == before {
			answer()
		}
		if got := strings.Join(order, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDeliveriesKeepTheirOrderWhenTheHistoryTurnsSlow(t *testing.T) {
	tracker := newOfflineTrackerFor(t, config.Queue{Name: "q", Levels: 1, History: &config.History{}})
	tracker.recorder.writing = true // the write never ends
	var delivered []uint64
	start := func(seq uint64) {
		tracker.onTransition(queue.Transition{Seq: seq, Op: &journal.Op{Kind: journal.Out, Seq: seq, Attempt: 1}, Message: &queue.Message{Seq: seq}})
		tracker.AfterStarts(func() { delivered = append(delivered, seq) })()
	}
	start(1)
	start(2)
	tracker.recorder.waiters[0].deadline = time.Now()
	tracker.releaseWaiters()
	start(3)
	if !slices.Equal(delivered, []uint64{1, 2, 3}) {
		t.Errorf("delivered %v", delivered)
	}
}

func BenchmarkJobWithoutHistory(b *testing.B) {
	job := attemptRunner(newOfflineTracker(b), journal.Op{Kind: journal.Done, Why: journal.Acked})
	for b.Loop() {
		job()
	}
}

func TestFailedAttemptsStayWithinTheirMemory(t *testing.T) {
	tracker := newOfflineTracker(t)
	fail := attemptRunner(tracker, journal.Op{Kind: journal.Back, Attempt: 1, Why: strings.Repeat("x", maxErrorBytes)})
	for range 2 * maxPastBytes / maxErrorBytes {
		fail()
	}
	if n := len(tracker.attempts.pasts); n > maxPastBytes/maxErrorBytes || n < maxPastBytes/maxErrorBytes/2 || len(tracker.attempts.running) > 0 {
		t.Errorf("%d stories of %d bytes each", n, maxErrorBytes)
	}
}

func TestACursorFitsOnlyItsKindOfList(t *testing.T) {
	cursor := Cursor{Source: fromQueue, Pos: 1 << 50}
	text := cursor.String()
	if got, ok := ParseCursor(api.JobQuery{State: api.JobWaiting, After: text}); !ok || got != cursor {
		t.Errorf("%+v, want %+v", got, cursor)
	}
	for _, q := range []api.JobQuery{{State: api.JobDone, After: text}, {ID: "x", After: text}, {After: text[:len(text)-2]}, {After: text + "AA"}} {
		if _, ok := ParseCursor(q); ok {
			t.Errorf("%+v is accepted", q)
		}
	}
}
