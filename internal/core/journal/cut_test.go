package journal

import (
	"bytes"
	"fmt"
	"testing"
)

// The stream reuses the sequences after a cut, so whatever remained would apply to another job.
func TestACutForgetsExactlyTheLostJobs(t *testing.T) {
	const firstLost = 10
	for name, life := range map[string]func(seq uint64) []Op{
		"running":  func(uint64) []Op { return []Op{{Kind: Out, Lock: "l"}, {Kind: Stale}} },
		"charged":  func(uint64) []Op { return []Op{{Kind: Out}, {Kind: Charge, Charge: &StepCharge{Step: "s", Cost: 1}}} },
		"requeued": func(uint64) []Op { return []Op{{Kind: Out}, {Kind: Back, Progress: "1", Past: Past{Pause: Sleeping}}} },
		"acked":    func(uint64) []Op { return []Op{{Kind: Out}, {Kind: Done, Why: Acked}} },
		"revoked":  func(uint64) []Op { return []Op{{Kind: Out}, {Kind: Revoke}, {Kind: Done, Why: Cancelled}} },
		"version":  func(seq uint64) []Op { return []Op{{Kind: Replace, Newest: &Newest{Turn: 1, Seq: seq}}} },
		"copied":   func(seq uint64) []Op { return []Op{{Kind: Source, Position: &SourcePosition{Copy: Mark{Seq: seq}}}} },
	} {
		stateOf := func(seqs ...uint64) *State {
			s := NewState()
			for _, seq := range seqs {
				for _, op := range life(seq) {
					op.Seq, op.Line = seq, fmt.Sprint("p0.k", seq)
					s.Apply(&op)
				}
			}
			return s
		}
		got, want := stateOf(firstLost-1, firstLost, firstLost+1), stateOf(firstLost-1)
		got.Apply(&Op{Kind: Cut, Seq: firstLost})
		if !bytes.Equal(got.Encode(), want.Encode()) || got.JobBytes() != want.JobBytes() {
			t.Errorf("%s:\n got %s\nwant %s", name, got.Encode(), want.Encode())
		}
	}
}

func TestACutMovesPositionsBeforeTheLostJobs(t *testing.T) {
	s := NewState()
	for _, op := range []Op{
		{Kind: Delay, Line: "kept", Delayed: &Delayed{Seq: 9}},
		{Kind: Delay, Line: "lost", Delayed: &Delayed{Seq: 10, Rank: 20}},
		{Kind: Plan, Line: "acme", Why: "pro", Seq: 20},
		{Kind: Scanned, Seq: 20},
		{Kind: Clean, Seqs: []uint64{9, 10}},
		{Kind: Cut, Seq: 10},
	} {
		s.Apply(&op)
	}
	got := fmt.Sprint(s.Delayed["kept"].Seq, s.Plans["acme"].Seq, s.Sources.Scanned, s.Cleaning.Seqs)
	if got != "9 9 9 [9]" || s.Delayed["lost"] != (Delayed{Rank: 9, Doubt: true}) {
		t.Errorf("the state is %s", s.Encode())
	}
}
