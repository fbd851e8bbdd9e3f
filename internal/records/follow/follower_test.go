package follow

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/core/history"
)

// stepSink records the entries that each step adds. Every step has a round of its own.
type stepSink struct {
	history.Catalog
	f       *Follower[history.Contents]
	entries map[*round]int
	seqs    []uint64
}

func (s *stepSink) Add(seq uint64, c history.Contents) {
	s.entries[s.f.round] += len(c.Summaries)
	s.seqs = append(s.seqs, seq)
}

func TestTheHistoryIsIndexedInStepsOfEntries(t *testing.T) {
	running := loop.New()
	defer running.Close()
	f := &Follower[history.Contents]{Term: &Term{Loop: running, Ctx: t.Context()}, RowsOf: func(c history.Contents) int { return len(c.Summaries) }}
	sink := &stepSink{f: f, entries: map[*round]int{}}
	f.Index, f.next, f.round = sink, 1, &round{over: make(chan struct{})}
	batch := history.Contents{Summaries: make([]history.Summary, 1024)}
	var read []Numbered[history.Contents]
	for seq := uint64(1); seq <= pageRows; seq++ {
		read = append(read, Numbered[history.Contents]{Seq: seq, Row: batch})
		f.RecordStored(Numbered[history.Contents]{Seq: pageRows + seq, Row: batch}) // written while the page was read
	}
	c := &catchUp[history.Contents]{Follower: f}
	c.apply(read, pageRows+1)
	if len(sink.seqs) != 2*pageRows || !slices.IsSorted(sink.seqs) || c.from != 2*pageRows+1 {
		t.Errorf("%d batches below %d, want %d in order", len(sink.seqs), c.from, 2*pageRows)
	}
	for _, n := range sink.entries {
		if n > rowsPerStep {
			t.Fatalf("a step indexed %d entries, want at most %d", n, rowsPerStep)
		}
	}
}

func TestNoticesNeverLeaveAGapInTheIndex(t *testing.T) {
	f, row := new(Follower[history.Contents]), history.Contents{}
	sink := &stepSink{f: f, entries: map[*round]int{}}
	f.Index = sink
	f.next, f.round = 1, &round{over: make(chan struct{})}
	for _, seq := range []uint64{1, 3, 5, 6} { // those of 2 and 4 are lost
		f.RecordStored(Numbered[history.Contents]{Seq: seq, Row: row})
	}
	f.extend([]Numbered[history.Contents]{{Seq: 1, Row: row}, {Seq: 2, Row: row}, {Seq: 3, Row: row}}, 4)
	if f.next != 4 {
		t.Fatalf("complete below %d, want 4", f.next)
	}
	f.extend([]Numbered[history.Contents]{{Seq: 4, Row: row}, {Seq: 5, Row: row}}, 6)
	if f.next != 7 || len(sink.seqs) != 6 {
		t.Errorf("%d rows below %d, want each of 6 once", len(sink.seqs), f.next)
	}
}
