package wal

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// expect returns the next effect that needs an answer or ends the term, which must be of the given kind.
func (r *fixture) expect(kind Kind) Effect {
	r.t.Helper()
	e, ok := r.Next()
	for ok && e.ID == 0 && e.Kind != Close {
		e, ok = r.Next()
	}
	if e.Kind != kind {
		r.t.Fatalf("the next effect is of kind %d (%v), want %d", e.Kind, e.Err, kind)
	}
	return e
}

func (r *fixture) answer(kind Kind, result Result) Effect {
	r.t.Helper()
	e := r.expect(kind)
	result.ID = e.ID
	r.Step(r.clock, result)
	return e
}

// beginWrite finishes a job, and lets the log send the record.
func (r *fixture) beginWrite(seq uint64) {
	r.t.Helper()
	r.decide(journal.Op{Kind: journal.Done, Seq: seq, Line: "p0.a", Why: journal.Dead})
	r.Flush(r.clock)
	r.answer(Gate, Result{})
}

func TestOnlyTheLogsOwnRecordConfirmsASilentWrite(t *testing.T) {
	for name, change := range map[string]func(*journal.Record){
		"its own":       func(*journal.Record) {},
		"another term":  func(record *journal.Record) { record.Term++ },
		"another agent": func(record *journal.Record) { record.By = "another" },
	} {
		r := newFixture(t, 1, 1<<20)
		r.beginWrite(1)
		r.expect(Append)
		record := r.inFlight.Record
		change(&record)
		r.store(record.Encode(nil))
		r.Tick(r.clock.Add(time.Second-1), time.Second)
		if e, ok := r.Next(); ok {
			t.Fatalf("%s: the log acts before its timeout: %+v", name, e)
		}
		r.Tick(r.clock.Add(time.Second), time.Second)
		r.run()
		if own := name == "its own"; (r.Stored() == r.Added()) != own || errors.Is(r.closed, ErrDeposed) == own {
			t.Errorf("%s: stored %d of %d, and closed with %v", name, r.Stored(), r.Added(), r.closed)
		}
	}
}

func TestARecordThatArrivesBetweenTwoReadsIsConfirmed(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.beginWrite(1)
	e := r.expect(Append)
	r.store(e.Data)
	r.Step(r.clock, Result{ID: e.ID, Err: errSilent})
	r.answer(ReadNext, Result{})
	r.verify()
}

func TestADeletedJournalIsWrittenAgain(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.retry(5, 5, "failed")
	r.run()
	r.beginWrite(1)
	r.records, r.seq = nil, 0
	r.answer(Append, Result{Err: errSilent})
	r.answer(ReadNext, Result{Err: ErrNoStream})
	r.answer(Create, Result{})
	r.verify()
}

func TestInAFullStoreAJobEndsOnlyOnceItsMessageIsDeleted(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.retry(5, 5, "failed")
	r.run()
	r.retry(1, 5, "failed")
	r.beginWrite(9)
	for _, err := range []error{errSilent, nil} {
		r.answer(Append, Result{Err: ErrNoRoom})
		if e := r.answer(Spill, Result{Err: err}); !slices.Equal(e.Seqs, []uint64{9}) || (r.Released() == r.Added()) != (err == nil) {
			t.Fatalf("deleting %v gave %v, and released %d of %d", e.Seqs, err, r.Released(), r.Added())
		}
		if r.answer(Pause, Result{}); r.phase == verifying {
			r.answer(ReadLast, r.newest())
		}
	}
	r.verify()
}

func TestManySmallRecordsCauseASnapshot(t *testing.T) {
	r, anchors := newFixture(t, 1, 1<<20), map[uint64]bool{}
	for range maxRecoveryRecords * 5 / 2 {
		r.Force()
		r.run()
		anchors[r.Anchor()] = true
	}
	if len(anchors) != 3 {
		t.Errorf("recovery would have started at %v, want the first record and two snapshots", anchors)
	}
}

func TestAVerifiedWriteIsSentAtOnceAndAnotherTermEndsIt(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.RequireVerify()
	r.beginWrite(1)
	r.answer(ReadLast, r.newest())
	r.answer(Append, Result{Err: errSilent})
	r.answer(ReadNext, Result{})
	r.store((&journal.Record{Term: r.config.Term + 1}).Encode(nil))
	r.answer(ReadLast, r.newest())
	expect.Equal(t, "the reason", r.expect(Close).Err, ErrDeposed)
}

func TestARecoveryFromTheOldestRecordSeesNoGapBeforeIt(t *testing.T) {
	recovery := Recover(0)
	expect.Equal(t, "the error", recovery.Add(7, (&journal.Record{Term: 1}).Encode(nil)), nil)
	expect.Equal(t, "the damage", recovery.Damaged(), false)
}

func TestAScrubThatFailsAsTheJournalIsLostDoesNotStopTheRepair(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.Step(r.clock, Result{ID: scrubID, Err: errSilent})
	r.records = nil
	r.verify()
}
