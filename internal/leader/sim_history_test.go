package leader

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// withHistory is a fault profile in which leaders write the ends of acked jobs to a history. They often die between that write
// and the journal's. The history never counts as slow, so it must get every end.
func withHistory(w *faultProfile) { w.history, w.messages = true, 2 }

// simHistory is the history's stream, and what has happened to its writers.
type simHistory struct {
	ends                  map[uint64]bool
	lostEntries, lostAcks int // how often a leader has died with only its record stored, or only its entries
}

// simTracker follows the rules of the agent's tracker for plain acks.
type simTracker struct {
	noopTracker
	a       *simAgent
	term    Term
	gate    history.Gate
	entries []uint64 // the jobs, by the number of their entry minus one
	written int
	writing bool
	waiters []simHistoryWaiter
}

type simHistoryWaiter struct {
	entry int
	then  func()
}

func (a *simAgent) track(term Term) Tracker {
	t := &simTracker{a: a, term: term}
	for _, ack := range term.LastAcks.Ops {
		seq := ack.Seq
		if term.Queue.State().Remains.Has(seq) {
			t.record(&api.Job{Seq: seq, State: api.JobDone})
		}
	}
	t.flush()
	term.Queue.Observe(func(c queue.Transition) {
		if c.Op != nil && c.Op.Kind == journal.Done && c.Op.Why == journal.Acked {
			t.record(&api.Job{Seq: c.Seq, State: api.JobDone, Attempt: c.Out.Attempt, Attempts: []api.JobAttempt{{}}})
		}
	})
	return t
}

func (t *simTracker) record(job *api.Job) {
	t.entries = append(t.entries, job.Seq)
	t.gate.Note(uint64(len(t.entries)), job)
}

func (t *simTracker) flush() {
	batch, s := slices.Clone(t.entries[t.written:]), t.a.s
	if t.writing || len(batch) == 0 {
		return
	}
	t.writing = true
	call(t.a, func(*simServer) (bool, error) {
		for _, seq := range batch {
			s.history.ends[seq] = true
		}
		return true, nil
	}, func(_ bool, err error) {
		if t.writing = false; err == nil {
			t.written += len(batch)
		}
		waiters := t.waiters
		t.waiters = nil
		for _, w := range waiters {
			t.whenWritten(w.entry, w.then)
		}
		t.flush()
	})
}

func (t *simTracker) whenWritten(entry int, then func()) {
	if t.written >= entry {
		then()
		return
	}
	t.waiters = append(t.waiters, simHistoryWaiter{entry, then})
	t.flush()
}

// Before implements Tracker. If the two writes overlap, the leader may die with only one of them sent.
func (t *simTracker) Before(proceed func()) {
	s, gate := t.a.s, int(t.gate.Next(t.term.Restorable()))
	overlaps := gate <= t.written && t.written < len(t.entries) && !t.writing
	if !overlaps || s.now > faultsEnd || !s.p(0.1) {
		t.flush()
		t.whenWritten(gate, proceed)
		return
	}
	if s.p(0.5) {
		s.history.lostEntries++
		t.writing = true
		proceed()
	} else {
		s.history.lostAcks++
		t.flush()
	}
	t.a.after(s.between(ms, 30*ms), func() {
		s.check.ends(t.a)
		t.a.crash(s.between(20*ms, sec))
	})
}

// AfterStarts implements Observer.
func (t *simTracker) AfterStarts(deliver func()) func() {
	entry := len(t.entries)
	return func() { t.whenWritten(entry, deliver) }
}

// Secure implements Tracker.
func (t *simTracker) Secure(_ []queue.Settlement, _ []queue.Status, answer func()) func() {
	return t.AfterStarts(answer)
}

// wantEntry is called when nobody could restore the end of an acked job any more, or an app has heard of it.
func (c *check) wantEntry(f *jobRecord, when string) {
	if c.s.w.history && !c.s.history.ends[f.seq] {
		c.fail("no entry", "the history lacks message %d %s", f.id, when)
	}
}

// checkEntries is called before a record is stored. Only the last record may be ahead of the history.
func (c *check) checkEntries(r *journal.Record) {
	if r.Lead {
		return
	}
	for _, f := range c.lastAcked {
		c.wantEntry(f, "at the next record")
	}
	c.lastAcked = nil
	for _, op := range r.Ops {
		if op.Kind == journal.Done && op.Why == journal.Acked {
			c.lastAcked = append(c.lastAcked, c.bySeq[op.Seq])
		}
	}
}

func TestLeadersDieBetweenTheirTwoWritesInBothOrders(t *testing.T) {
	w := fair()
	withHistory(&w)
	c := simulate(0, 0, w, nil)
	expect.Equal(t, "failures", len(c.fails), 0)
	if h := c.s.history; h.lostEntries == 0 || h.lostAcks == 0 {
		t.Errorf("%d leaders died without their entries, and %d without their record", h.lostEntries, h.lostAcks)
	}
}
