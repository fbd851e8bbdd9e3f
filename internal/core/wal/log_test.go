package wal

import (
	"bytes"
	"encoding/base64"
	"errors"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// fixture is a log and a journal's stream that answers at once.
type fixture struct {
	*Log
	t                *testing.T
	random           *rand.Rand
	clock            time.Time
	live             *journal.State
	records          []Result
	seq              uint64
	limit            int     // max_bytes; 0: none
	unsure           float64 // the share of writes without an answer
	full             bool    // until a message is spilled
	lapses           int     // so many trims fail
	largest          int
	deletionFailures int // so many deletions of the finished jobs fail
	deletions        int // those that have succeeded
	closed           error
}

func newFixture(t *testing.T, seed int64, maxPayload int) *fixture {
	r := &fixture{t: t, random: rand.New(rand.NewSource(seed)), clock: time.Unix(1, 0), live: journal.NewState()}
	r.store(journal.Beginning(1))
	r.elect(maxPayload)
	return r
}

func (r *fixture) elect(maxPayload int) {
	h := r.head()
	r.Log = New(Config{Boot: "b", Term: h.Term + 1, Snapshot: 4 << 20, Sync: time.Minute, MaxPayload: maxPayload}, h)
	r.Lead(r.clock, "a")
	r.run()
	r.Open(r.live)
}

func (r *fixture) newest() Result {
	if len(r.records) == 0 {
		return Result{}
	}
	return r.records[len(r.records)-1]
}

func (r *fixture) head() Head {
	h, err := ReadHead(r.newest().Seq, r.newest().Data)
	if err != nil {
		r.t.Fatal(err)
	}
	return h
}

func (r *fixture) size() (n int) {
	for _, x := range r.records {
		n += len(x.Data)
	}
	return n
}

func (r *fixture) store(data []byte) {
	r.seq++
	r.records = append(r.records, Result{Seq: r.seq, Data: bytes.Clone(data)})
	r.largest = max(r.largest, len(data))
}

func (r *fixture) write(e Effect) Result {
	switch {
	case r.random.Float64() < r.unsure:
		return Result{Err: errSilent}
	case e.Seq != r.newest().Seq:
		return Result{Err: ErrRefused}
	case r.full:
		return Result{Err: ErrNoRoom}
	case r.limit > 0 && r.size()+len(e.Data) > r.limit:
		return Result{Err: ErrAtLimit}
	}
	r.store(e.Data)
	if r.random.Float64() < r.unsure {
		return Result{Err: errSilent}
	}
	return Result{Seq: r.seq}
}

// run carries out effects until the log rests.
func (r *fixture) run() {
	r.t.Helper()
	for range 100_000 {
		r.Flush(r.clock)
		e, ok := r.Next()
		if !ok {
			return
		}
		var result Result
		switch e.Kind {
		case Append:
			result = r.write(e)
		case ReadNext:
			if i := slices.IndexFunc(r.records, func(x Result) bool { return x.Seq > e.Seq }); i >= 0 {
				result = r.records[i]
			}
		case ReadLast:
			result = r.newest()
		case Trim:
			if r.deletionFailures > 0 {
				r.t.Error("the journal was trimmed before the finished jobs were deleted")
			}
			if r.lapses > 0 {
				r.lapses, result.Err = r.lapses-1, errSilent
				break
			}
			r.records = slices.DeleteFunc(r.records, func(x Result) bool { return x.Seq < e.Seq })
		case DeleteFinished:
			if r.deletionFailures > 0 {
				r.deletionFailures, result.Err = r.deletionFailures-1, errSilent
				break
			}
			r.deletions++
		case Spill:
			r.full = r.full && len(e.Seqs) == 0
		case Close:
			r.closed = e.Err
		}
		result.ID = e.ID
		r.Step(r.clock, result)
	}
	r.t.Fatalf("the log does not come to rest: %v", r.Failure())
}

func (r *fixture) decide(op journal.Op) {
	r.live.Apply(&op)
	r.Add(op)
}

// retry has n messages out of a number fail.
func (r *fixture) retry(n, of int, why string) {
	for range n {
		r.decide(journal.Op{Kind: journal.Back, Seq: uint64(1 + r.random.Intn(of)), Line: "p0.a", Attempt: r.random.Intn(9), Why: why})
	}
}

func (r *fixture) recovery() *Recovery {
	rec := Recover(r.head().From)
	for _, x := range r.records {
		if x.Seq < rec.Next() {
			continue
		}
		if err := rec.Add(x.Seq, x.Data); err != nil {
			r.t.Fatal(err)
		}
	}
	return rec
}

// verify checks that everything is stored, and that a successor would recover the leader's state.
func (r *fixture) verify() {
	r.t.Helper()
	r.run()
	rec := r.recovery()
	if r.closed != nil || r.Stored() != r.Added() || rec.Damaged() || !bytes.Equal(rec.State().Encode(), r.live.Encode()) {
		r.t.Fatalf("closed: %v; %d of %d stored; damaged: %t; %d of %d recovered", r.closed, r.Stored(), r.Added(), rec.Damaged(), len(rec.State().Back), len(r.live.Back))
	}
}

func TestJournalSurvivesItsOperators(t *testing.T) {
	for seed := range int64(10) {
		r := newFixture(t, seed, 16<<10)
		r.unsure = 0.1
		for range 40 {
			r.retry(1+r.random.Intn(60), 60, "failed")
			switch r.random.Intn(12) {
			case 0:
				r.records = nil
			case 1: // and an agent starts
				r.records = nil
				r.store(journal.Beginning(r.seq + 1))
			case 2:
				r.records = r.records[len(r.records)-1:]
				r.ReportMissing(r.Anchor())
			case 3:
				r.limit = 20 << 10
			}
			r.verify()
		}
	}
}

func TestRecordsFitTheServer(t *testing.T) {
	for _, limit := range []int{32 << 10, 256 << 10, 1 << 20} {
		r := newFixture(t, 1, limit)
		r.retry(limit/2000, 5000, strings.Repeat("<\"\n", 300))
		r.RequestSnapshot()
		r.verify()
		if n := base64.StdEncoding.EncodedLen(r.largest); n > limit-1000 || n < limit/8 {
			t.Errorf("max_payload %d: the largest record is read as %d bytes", limit, n)
		}
		for i, ops := 0, 0; ops < limit/2000; i++ {
			record, _ := journal.Decode(r.records[i].Data)
			ops += len(record.Ops)
			if record.Part != nil && ops < limit/2000 {
				t.Fatalf("record %d has a snapshot with operations that are not stored yet", i)
			}
		}
	}
}

func TestJournalSmallerThanTheState(t *testing.T) {
	r := newFixture(t, 1, 16<<10)
	r.limit = 20 << 10
	r.retry(2000, 2000, "failed")
	r.run()
	if !r.TooSmall() || r.Stored() != r.Added() {
		t.Fatalf("too small: %t; %d of %d stored", r.TooSmall(), r.Stored(), r.Added())
	}
	r.limit, r.clock = 0, r.clock.Add(snapshotRetry)
	r.verify()
	if r.TooSmall() {
		t.Error("still too small without a limit")
	}
}

// A journal at its limit gives up its snapshot only if removing what precedes that has not helped.
func TestAFailedTrimCostsNoSnapshot(t *testing.T) {
	for name, write := range map[string]func(*fixture){
		"a leader":    func(r *fixture) { r.Force(); r.run() },
		"a candidate": func(r *fixture) { r.elect(16 << 10) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, 1, 16<<10)
			r.retry(500, 20, "failed")
			r.RequestSnapshot()
			r.run()
			r.Force() // its record names the snapshot
			r.run()
			anchor := r.Anchor()
			r.limit, r.lapses = r.size(), 3
			write(r)
			if r.records[0].Seq != anchor || r.Anchor() != anchor {
				t.Errorf("the snapshot was at %d; now the journal begins at %d and the snapshot at %d", anchor, r.records[0].Seq, r.Anchor())
			}
			r.verify()
		})
	}
}

func TestAFailedTrimDoesNotMakeAJournalTooSmall(t *testing.T) {
	r := newFixture(t, 1, 16<<10)
	r.retry(500, 20, "failed")
	r.run()
	r.limit, r.space.trimmed, r.lapses = r.size(), r.Anchor(), 1 // only emptying it is left
	r.Force()
	r.verify()
	if r.TooSmall() || r.lapses > 0 {
		t.Errorf("too small: %t; trims left to fail: %d", r.TooSmall(), r.lapses)
	}
}

func TestFinishedJobsAreDeletedBeforeAJournalIsEmptied(t *testing.T) {
	r := newFixture(t, 1, 16<<10)
	r.retry(500, 20, "failed")
	r.run()
	r.limit, r.space.trimmed, r.deletionFailures = r.size(), r.Anchor(), 3
	r.Force()
	r.verify()
	if r.deletions != 1 {
		t.Errorf("the finished jobs were deleted %d times, want once", r.deletions)
	}
}

func TestALogThatKnowsItsLimitIsNeverEmptied(t *testing.T) {
	r := newFixture(t, 1, 16<<10)
	r.limit = 64 << 10
	r.SetLimit(int64(r.limit))
	for range 500 {
		r.retry(10, 20, "failed")
		r.run()
	}
	r.verify()
	if r.deletions > 0 {
		t.Errorf("the journal was emptied %d times", r.deletions)
	}
}

func TestCandidateAtAFullJournal(t *testing.T) {
	r := newFixture(t, 1, 16<<10)
	r.retry(500, 20, "failed")
	r.run()
	r.limit = r.size()
	r.elect(16 << 10)
	r.verify()
}

// In a full store an ack makes room, however much waits to be written before it.
func TestAnAckMakesRoom(t *testing.T) {
	r := newFixture(t, 1, 16<<10)
	r.full = true
	r.retry(500, 500, "failed")
	r.decide(journal.Op{Kind: journal.Done, Seq: 501, Line: "p0.a", Why: journal.Dead})
	r.verify()
}

func TestTheTermEnds(t *testing.T) {
	for want, fault := range map[error]func(*fixture){
		ErrLostEnd: func(r *fixture) { r.records = r.records[:len(r.records)-1] },
		ErrDeposed: func(r *fixture) { r.store((&journal.Record{Term: 9, Lead: true}).Encode(nil)) },
	} {
		r := newFixture(t, 1, 1<<20)
		r.Force()
		r.run()
		fault(r)
		r.Force()
		r.run()
		if !errors.Is(r.closed, want) || r.Released() == r.Added() {
			t.Errorf("closed with %v, want %v", r.closed, want)
		}
	}
}

// The snapshot before the newest one on the server's disk stays, as a reserve for a full store.
func TestOneSnapshotMoreIsKept(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	var anchors []uint64
	for range 4 {
		r.clock = r.clock.Add(time.Hour)
		r.RequestSnapshot()
		r.run()
		anchors = append(anchors, r.Anchor())
	}
	if r.records[0].Seq != anchors[1] {
		t.Errorf("snapshots at %v, and the journal begins at %d", anchors, r.records[0].Seq)
	}
}

func TestAScrubWaitsUntilItsSnapshotIsOnDisk(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.config.Sync = time.Minute
	r.retry(5, 5, "a secret")
	r.run()
	r.Scrub()
	r.run()
	anchor, began := r.Anchor(), r.clock
	for _, after := range []time.Duration{2 * time.Minute, 2*time.Minute + time.Second} {
		r.clock = began.Add(after)
		r.TrimScrubbed(r.clock)
		r.run()
		if trimmed := r.records[0].Seq == anchor; trimmed != (after > 2*time.Minute) {
			t.Errorf("after %v, the journal begins at %d and the snapshot at %d", after, r.records[0].Seq, anchor)
		}
	}
	r.verify()
}

func TestAScrubIsRepeatedUntilItsTrimSucceeds(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.retry(5, 5, "a secret")
	r.run()
	r.Scrub()
	r.run()
	anchor := r.Anchor()
	r.clock, r.lapses = r.clock.Add(3*time.Minute), 2
	for try := 1; try <= 3; try++ {
		r.TrimScrubbed(r.clock)
		r.run()
		if trimmed := r.records[0].Seq == anchor; trimmed != (try == 3) {
			t.Errorf("after try %d, the journal begins at %d and the snapshot at %d", try, r.records[0].Seq, anchor)
		}
	}
	r.TrimScrubbed(r.clock)
	if e, more := r.Next(); more {
		t.Errorf("after the trim, the log still asks for %+v", e)
	}
	r.verify()
}

func TestAScrubIsRepeatedOnlyAfterAnotherRecord(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.Scrub()
	r.run()
	r.clock = r.clock.Add(3 * time.Minute)
	r.TrimScrubbed(r.clock)
	trim, _ := r.Next()
	r.Step(r.clock, Result{ID: trim.ID, Err: errSilent})
	r.TrimScrubbed(r.clock)
	if e, more := r.Next(); trim.Kind != Trim || more {
		t.Errorf("got %+v and then %+v, want one trim", trim, e)
	}
}

// Without the records of the jobs that back off, the reader must not skip them.
func TestRecoveryFromTheLastRecordAlone(t *testing.T) {
	r := newFixture(t, 1, 1<<20)
	r.retry(5, 5, "failed")
	r.run()
	r.decide(journal.Op{Kind: journal.Begin, Seq: 7, Line: "p0.>"})
	r.decide(journal.Op{Kind: journal.Done, Seq: 6, Why: journal.Acked})
	r.run()
	r.records = r.records[len(r.records)-1:]
	rec := r.recovery()
	if s := rec.State(); !rec.Damaged() || len(s.Begins) > 0 || !slices.Equal(s.Cleaning.Seqs, []uint64{6}) {
		t.Errorf("damaged: %t; begins %v; to remove: %v", rec.Damaged(), s.Begins, s.Cleaning.Seqs)
	}
}

// JetStream compares only sequences, and a journal that has lost its end gives them again.
func TestALogDoesNotWriteBehindAnotherRecordWithItsSequence(t *testing.T) {
	for name, notice := range map[string]func(*fixture){
		"the owner is in doubt": func(r *fixture) { r.RequireVerify() },
		"a write goes unanswered": func(r *fixture) {
			r.Flush(r.clock)
			gate, _ := r.Next()
			r.Step(r.clock, Result{ID: gate.ID})
			write, _ := r.Next()
			r.Step(r.clock, Result{ID: write.ID, Err: errSilent})
		},
	} {
		for _, replaced := range []bool{false, true} {
			r := newFixture(t, 1, 1<<20)
			if replaced {
				r.records[len(r.records)-1].Data = (&journal.Record{By: "c", N: 1, Term: 9, Lead: true}).Encode(nil)
			}
			last := r.seq
			r.Force()
			notice(r)
			r.run()
			if errors.Is(r.closed, ErrLostEnd) != replaced || (r.seq == last) != replaced {
				t.Errorf("%s, replaced %t: closed with %v after %d records", name, replaced, r.closed, r.seq-last)
			}
		}
	}
}
