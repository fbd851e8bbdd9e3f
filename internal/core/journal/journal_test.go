package journal

import (
	"errors"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const base = 1_797_500_000_000_000

func genOp(t *rapid.T, next *uint64) Op {
	seq := base + rapid.Uint64Range(0, *next).Draw(t, "seq")
	line := rapid.SampledFrom([]string{"p0.acme", "p1.a=2Eb", "d._", `odd."é`}).Draw(t, "line")
	to := Delivery{rapid.SampledFrom([]string{"b1", "b2"}).Draw(t, "boot"), rapid.Uint64Range(1, 9).Draw(t, "take")}
	until := time.Time{}
	if rapid.Bool().Draw(t, "later") {
		until = time.UnixMicro(base + int64(*next)).UTC()
	}
	switch rapid.IntRange(0, 11).Draw(t, "kind") {
	case 0, 1, 2:
		*next++
		op := Op{Kind: Out, Seq: base + *next, Line: line, Delivery: to, Attempt: rapid.IntRange(1, 3).Draw(t, "attempt")}
		if rapid.Bool().Draw(t, "adopted") {
			op.Origin = Delivery{"b0", 7}
		}
		return op
	case 3, 4:
		return Op{Kind: Done, Seq: seq, Why: Acked}
	case 5:
		return Op{Kind: Done, Seq: seq, Line: line, Why: Purged}
	case 6:
		return Op{Kind: Back, Seq: seq, Line: line, Attempt: 2, Until: until, Why: "boom <é>", Final: rapid.SampledFrom([]string{"", "rejected"}).Draw(t, "final")}
	case 7:
		return Op{Kind: Fence, Fence: rapid.Uint64Range(1, 9).Draw(t, "fence")}
	case 8:
		return Op{Kind: Clean, Seq: seq, Line: "p0.>", Seqs: []uint64{seq + 1}}
	case 9:
		return Op{Kind: Plan, Seq: seq, Line: rapid.SampledFrom([]string{"", "a", "é"}).Draw(t, "key"), Why: rapid.SampledFrom([]string{"free", "premium"}).Draw(t, "plan")}
	}
	switch rapid.IntRange(0, 3).Draw(t, "last kind") {
	case 2:
		return Op{Kind: Begin, Seq: seq, Line: rapid.SampledFrom([]string{"p0.>", "é.>"}).Draw(t, "filter")}
	case 0:
		return Op{Kind: Stale, Seq: seq}
	case 1:
		n := Newest{Turn: 2, Seq: seq, Line: line, Since: time.UnixMicro(base).UTC(), Kept: "17"}
		return Op{Kind: Replace, Line: rapid.SampledFrom([]string{"acme:1", `:"é`}).Draw(t, "id"), Newest: &n}
	}
	return Op{Kind: Cut, Seq: seq}
}

// What is read from records is what was written, and a state that is cut into parts anywhere gives the same as all records.
func TestReplayGivesWhatWasWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		live, next := NewState(), uint64(0)
		live.Finished.Raise(base)
		var entries []Entry
		add := func(r Record) uint64 {
			r.Writing = Writing{"b1", uint64(len(entries))}
			r.Seen = live.Seen
			back, err := Decode(r.Encode(nil))
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(back, &r) {
				t.Fatalf("wrote %+v\n read %+v", r, back)
			}
			entries = append(entries, Entry{uint64(100 + len(entries)), back})
			return entries[len(entries)-1].Seq
		}
		add(Record{Term: 1, Lead: true, Agent: "a"})
		// A journal begins with a state, or with the oldest message.
		first := live.Encode()
		add(Record{Term: 1, Part: &Part{1, 1, 0, first}})
		for range rapid.IntRange(1, 30).Draw(t, "records") {
			var ops []Op
			for range rapid.IntRange(0, 5).Draw(t, "ops") {
				op := genOp(t, &next)
				live.Apply(&op)
				ops = append(ops, op)
			}
			r := Record{Term: 1, Ops: ops}
			if rapid.IntRange(0, 5).Draw(t, "snapshot") > 0 {
				add(r)
				continue
			}
			parts := Split(live.Encode(), rapid.IntRange(20, 400).Draw(t, "size"))
			r.Part = &Part{1, len(parts), 0, parts[0]}
			begin := add(r)
			for i, p := range parts[1:] {
				op := genOp(t, &next)
				live.Apply(&op)
				add(Record{Term: 1, Ops: []Op{op}, Part: &Part{i + 2, len(parts), begin, p}})
			}
		}
		got, err := Replay(entries)
		if err != nil {
			t.Fatal(err)
		}
		if a, b := string(live.Encode()), string(got.Encode()); a != b {
			t.Fatalf("the leader has\n%s\nrecovery gives\n%s", a, b)
		}
	})
}

// The set against the obvious one.
func TestSet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s Set
		s.Raise(base)
		model := map[uint64]bool{}
		has := func(seq uint64) bool { return seq < base || model[seq] }
		span := rapid.SampledFrom([]uint64{50, 3 * chunkBits}).Draw(t, "span")
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			at := base + rapid.Uint64Range(0, span).Draw(t, "at")
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0:
				s.Cut(at)
				for seq := range model {
					if seq >= at {
						delete(model, seq)
					}
				}
			case 1, 2:
				to := at + rapid.Uint64Range(0, span).Draw(t, "to")
				s.addRange(at, to)
				for ; at < to; at++ {
					model[at] = true
				}
			default:
				s.Add(at)
				model[at] = true
			}
			if has(s.Floor()) || s.Floor() > base && !has(s.Floor()-1) {
				t.Fatalf("the floor is %d", s.Floor()-base)
			}
		}
		var lengths []uint64
		for r, more := s.runs(), true; more; {
			more = r.next(func(n uint64) { lengths = append(lengths, n) })
		}
		again, missing := setOf(s.floor, lengths), uint64(0)
		for seq := uint64(base - 2); seq < base+3*span; seq++ {
			if (span < chunkBits || seq%61 == 0) && s.MissingBelow(seq) != missing {
				t.Fatalf("%d are missing below %d, want %d", s.MissingBelow(seq), seq-base, missing)
			}
			if !has(seq) {
				missing++
			}
			if s.Has(seq) != has(seq) || again.Has(seq) != has(seq) {
				t.Fatalf("%d: %t, once written and read %t, want %t", seq-base, s.Has(seq), again.Has(seq), has(seq))
			}
		}
	})
}

// Somebody who makes up tenants does not fill the memory: the latest plans stay.
func TestManyPlans(t *testing.T) {
	s := NewState()
	for seq := range uint64(2 * maxRemembered) {
		s.Apply(&Op{Kind: Plan, Seq: seq + 1, Line: strconv.FormatUint(seq+1, 10), Why: "free"})
	}
	if n := len(s.Plans); n > maxRemembered || s.Plans[strconv.Itoa(2*maxRemembered-maxRemembered/4)].Plan != "free" {
		t.Errorf("%d plans", n)
	}
}

// A message that stays while very many others pass costs little.
func TestSetOfMany(t *testing.T) {
	longtest.Only(t)
	var s Set
	s.Raise(base)
	s.addRange(base+1, base+1_000_000_000)
	if n := len(s.chunks); n > 250_000 || s.chunks[base/chunkBits+2] != fullChunk {
		t.Errorf("%d chunks", n)
	}
	s.Add(base)
	if len(s.chunks) > 1 || s.Floor() != base+1_000_000_000 {
		t.Errorf("%d chunks are left, the floor is %d", len(s.chunks), s.Floor()-base)
	}
}

func TestNewerVersion(t *testing.T) {
	if _, err := Decode([]byte(`{"v":2,"term":1}`)); !errors.Is(err, ErrVersion) || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("%v", err)
	}
}

// Where a level begins is remembered for as long as it says more than the oldest unfinished message does.
func TestBeginsAreForgotten(t *testing.T) {
	s := NewState()
	s.Finished.Raise(base)
	s.Apply(&Op{Kind: Begin, Seq: base + 10, Line: "p0.>"})
	s.Apply(&Op{Kind: Begin, Seq: base + 20, Line: "p1.>"})
	s.Finished.Raise(base + 10)
	s.Apply(&Op{Kind: Begin, Seq: base + 30, Line: "p2.>"})
	if want := map[string]uint64{"p1.>": base + 20, "p2.>": base + 30}; !reflect.DeepEqual(s.Begins, want) {
		t.Errorf("got %v, want %v", s.Begins, want)
	}
}

// Nothing replaces a message that is finished: a state does not keep its id.
func TestAStateForgetsIDsOfFinishedMessages(t *testing.T) {
	s := NewState()
	for seq := range uint64(2) {
		s.Apply(&Op{Kind: Replace, Line: []string{"a:1", "a:2"}[seq], Newest: &Newest{Turn: 1, Seq: seq + 5}})
	}
	s.Apply(&Op{Kind: Done, Seq: 5, Line: "p0.a", Why: Acked})
	if after, err := DecodeState(s.Encode()); err != nil || len(after.Newest) != 1 || after.Newest["a:2"].Seq != 6 {
		t.Errorf("%v, %v", after.Newest, err)
	}
}

func TestASetKeepsOnlyTheChunksAboveItsFloor(t *testing.T) {
	var s Set
	for _, k := range []uint64{1, 2, 3, 50} {
		s.Add(k*chunkBits + 5)
	}
	for _, c := range []struct{ floor, chunks uint64 }{{1, 4}, {2, 3}, {50, 1}, {51, 0}} {
		s.Raise(c.floor * chunkBits)
		if uint64(len(s.chunks)) != c.chunks || s.hasFrom(s.Floor()+6) != (c.chunks > 1) {
			t.Errorf("%+v: %d chunks are left, with later sequences: %t", c, len(s.chunks), s.hasFrom(s.Floor()+6))
		}
	}
}

func TestEachPauseKeepsItsName(t *testing.T) {
	for p := range Pause(len(pauseHolds)) {
		if PauseOf(p.Reason()) != p || p.Waits() != (p.Reason() == api.PauseSleep || p.Reason() == api.PauseSignal) {
			t.Errorf("pause %d is called %q, and waits: %t", p, p.Reason(), p.Waits())
		}
	}
	if name := Pause(len(pauseHolds)).Reason(); name != "" {
		t.Errorf("the pause of a newer release is called %q", name)
	}
}
