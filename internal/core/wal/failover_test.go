package wal

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func lineOf(seq uint64) string { return fmt.Sprint("p0.k", seq%4) }

// drawOp returns an operation of any kind but Cut, on one of the 30 jobs from the sequence first.
func drawOp(r *rand.Rand, first uint64) journal.Op {
	seq, n := first+uint64(r.Intn(30)), 1+r.Intn(5)
	line, name, at := lineOf(seq), fmt.Sprint("name-", n), journal.Instant(1+r.Intn(1000))
	delivery := journal.Delivery{Boot: name, Take: uint64(at)}
	ops := []journal.Op{
		{Kind: journal.Out, Seq: seq, Line: line, Delivery: delivery, Attempt: n},
		{Kind: journal.Out, Seq: seq, Line: line, Delivery: delivery, Attempt: n, Fence: 3, Lock: name, At: at, Terms: journal.Terms{Started: at, Timeout: time.Minute, Surcharge: 4}},
		{Kind: journal.Out, Seq: seq, Line: line, Delivery: delivery, Attempt: n, Origin: journal.Delivery{Boot: "earlier", Take: 2}},
		{Kind: journal.Back, Seq: seq, Line: line, Attempt: n, Why: strings.Repeat("é\"", 40*n), Until: time.Unix(int64(at), 0).UTC(), At: at},
		{Kind: journal.Back, Seq: seq, Line: line, Attempt: n, Final: "rejected", Past: journal.Past{Losses: 2, Crashes: 1, Excused: 1, Isolation: journal.Alone}},
		{Kind: journal.Back, Seq: seq, Line: line, Lock: name, Progress: fmt.Sprint(at), Past: journal.Past{Snoozes: 1, Pause: journal.Pause(n), Payment: journal.PaidDeclared}},
		{Kind: journal.Done, Seq: seq, Line: line, Why: journal.Cancelled},
		{Kind: journal.Done, Seq: seq, Line: line, Why: journal.Dead},
		{Kind: journal.Back, Seq: seq, Line: line, Past: journal.Past{Pause: journal.ForStorage, Room: journal.RoomFor(int(at), n == 1)}},
		{Kind: journal.Fence, Fence: seq},
		{Kind: journal.Clean, Seq: first, Line: line, Seqs: []uint64{seq}, Overwrite: n == 1},
		{Kind: journal.Plan, Seq: seq, Line: line, Why: name, At: at},
		{Kind: journal.Replace, Line: name, Newest: &journal.Newest{Turn: seq, Handle: name, Since: at.Time()}},
		{Kind: journal.Stale, Seq: seq},
		{Kind: journal.Begin, Seq: seq, Line: line},
		{Kind: journal.Use, Line: name, Usage: &journal.Usage{Spent: int64(n), SpentAt: at}},
		{Kind: journal.Use, Usage: &journal.Usage{Queue: true, Full: at, Starts: []journal.Starts{{First: at, Last: at, Count: n}}}},
		{Kind: journal.Revoke, Seq: seq},
		{Kind: journal.Release, Seq: seq},
		{Kind: journal.Delay, Line: name, Delayed: &journal.Delayed{Line: line, Holds: at}},
		{Kind: journal.Delay, Line: name},
		{Kind: journal.ReserveID, Line: name, Why: line, At: at},
		{Kind: journal.ReserveID, Line: name},
		{Kind: journal.Source, Line: name, Position: &journal.SourcePosition{Seq: seq}},
		{Kind: journal.Source, Line: name},
		{Kind: journal.Scanned, Seq: seq},
		{Kind: journal.Charge, Seq: seq, Charge: &journal.StepCharge{Step: name, Cost: int64(n), At: at, Run: delivery, Closed: r.Intn(3) == 0}},
	}
	return ops[r.Intn(len(ops))]
}

// describeState does not use the snapshot's encoder, so it also shows what that encoder has left out.
func describeState(s *journal.State, lastSeq uint64) string {
	text, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	for seq := range lastSeq {
		if by, why := s.FinishedBy(seq); s.Finished.Has(seq) {
			text = fmt.Append(text, " finished ", seq, by, why)
		}
	}
	for seq, m := range s.Remains.All() {
		text = fmt.Append(text, " remains ", seq, m.Line)
	}
	return fmt.Sprint(string(text), " bytes ", s.JobBytes(), s.ChargeBytes())
}

// writeOneRecord lets the log store its next record, and returns that record.
func (r *fixture) writeOneRecord() *journal.Record {
	r.Force()
	r.Flush(r.clock)
	for e, ok := r.Next(); ok; e, ok = r.Next() {
		var result Result
		if e.Kind == Append {
			result = r.write(e)
		}
		for e.Kind == Trim && r.records[0].Seq < e.Seq {
			r.records = r.records[1:]
		}
		result.ID = e.ID
		r.Step(r.clock, result)
	}
	record, err := journal.Decode(r.newest().Data)
	if err != nil {
		r.t.Fatal(err)
	}
	return record
}

// A successor could start after any record, including each part of a snapshot. It must recover exactly the operations
// that were confirmed. Now and then a successor takes over, so that the journal also has abandoned snapshots.
func TestRecoveryAfterEveryRecord(t *testing.T) {
	const records, maxPayload = 80, 16 << 10
	covered := map[string]int{}
	for seed := range longtest.Size[int64](4, 10) {
		r, confirmed := newFixture(t, seed, maxPayload), journal.NewState()
		r.RequestSnapshot() // as the first leader of a queue does
		r.run()
		recoverState := func() *journal.State {
			rec := r.recovery()
			state := rec.State()
			if got, want := describeState(state, records+30), describeState(confirmed, records+30); rec.Damaged() || got != want {
				t.Fatalf("seed %d, record %d, damaged %t:\n got %s\nwant %s", seed, r.seq, rec.Damaged(), got, want)
			}
			return state
		}
		var unconfirmed []journal.Op
		for i := range uint64(records) {
			for range r.random.Intn(14) {
				op := drawOp(r.random, i+1)
				r.decide(op)
				unconfirmed = append(unconfirmed, op)
				if op.Kind == journal.Revoke { // a leader revokes only a job that it cancels
					op = journal.Op{Kind: journal.Done, Seq: op.Seq, Line: lineOf(op.Seq), Why: journal.Cancelled}
					r.decide(op)
					unconfirmed = append(unconfirmed, op)
				}
			}
			if r.random.Intn(6) == 0 {
				r.RequestSnapshot()
			}
			r.clock = r.clock.Add(10 * time.Second)
			record := r.writeOneRecord()
			for range record.Ops {
				confirmed.Apply(&unconfirmed[0])
				unconfirmed = unconfirmed[1:]
			}
			state := recoverState()
			if p := record.Part; p != nil && p.Number == p.Of && r.head().From != r.Anchor() {
				t.Fatalf("seed %d: recovery starts at %d, but the snapshot at %d", seed, r.head().From, r.Anchor())
			}
			if r.random.Intn(8) == 0 {
				covered[describePart(record.Part)]++
				r.live, unconfirmed = state, nil
				r.elect(maxPayload)
				recoverState()
			}
		}
	}
	for _, part := range []string{"no", "a first", "a middle", "a last"} {
		if covered[part] == 0 {
			t.Errorf("no successor took over after a record with %s part: %v", part, covered)
		}
	}
}

func describePart(p *journal.Part) string {
	switch {
	case p == nil:
		return "no"
	case p.Number == p.Of:
		return "a last"
	case p.Number == 1:
		return "a first"
	}
	return "a middle"
}
