package jobs

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// After any operations, every index says what a plain map of the jobs says, and so does a table loaded from the same state.
func TestIndexesAgainstAMap(t *testing.T) {
	const seqs = 4000 // several pages
	type model struct {
		state State
		boot  string
		due   journal.Instant
	}
	random, state, now := rand.New(rand.NewPCG(1, 1)), journal.NewState(), journal.Instant(time.Hour)
	lines, boots, want := []string{"p0.a", "p1.a"}, []string{"x", "y"}, map[uint64]*model{}
	var groups []*Group
	o := &owner{now: &now, groupOf: func(line string) *Group { return groups[slices.Index(lines, line)] }}
	table := New(state, o)
	load := func() {
		groups = []*Group{{Level: 0}, {Level: 1}}
		o.counts = [Finished + 1]int{}
		table.Reset(len(groups))
		table.Load(100) // operations meet the rest before it is loaded
	}
	same := func(what string, got []uint64, count int, keep func(uint64, *model) bool) {
		t.Helper()
		expected := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(seq uint64) bool { return !keep(seq, want[seq]) })
		if !slices.Equal(got, expected) || count != len(expected) {
			t.Fatalf("%s: %d listed and %d counted, want %d", what, len(got), count, len(expected))
		}
	}
	load()
	for round := range 30 {
		if round%3 == 0 {
			load()
		}
		for range 1000 {
			seq := 1 + random.Uint64N(seqs)
			op, m := journal.Op{Seq: seq, Line: lines[seq%2]}, &model{}
			switch choice := random.IntN(8); {
			case state.Finished.Has(seq):
				op.Kind, m.state = journal.Release, Finished
			case choice < 3:
				op.Kind, op.Boot, op.Terms = journal.Out, boots[random.IntN(2)], journal.Terms{Started: now, Timeout: time.Second}
				m = &model{Running, op.Boot, now.Add(time.Second + Grace)}
			case choice < 6:
				m = &model{state: BackingOff, due: now.Add(time.Duration(random.IntN(4)) * time.Second)}
				op.Kind, op.Until, op.Past.Isolation = journal.Back, m.due.Time(), journal.Isolation(random.IntN(isolations))
			case choice == 6:
				op.Kind, op.Final, m.state = journal.Back, "rejected", GivenUp
			case want[seq] != nil && want[seq].state.HasSlot():
				table.Apply(now, &journal.Op{Kind: journal.Revoke, Seq: seq})
				op.Kind, m = journal.Done, &model{state: Revoking, boot: want[seq].boot}
			default:
				op.Kind, m.state = journal.Done, Finished
			}
			table.Apply(now, &op)
			want[seq] = m
		}
		now = now.Add(time.Second)
		if round%7 == 6 {
			load()
		}
		table.Load(2 * seqs)
		for level := range groups {
			for turn := 0; table.NextDue(level) != 0 && table.NextDue(level) <= now; turn = testloop.Next(turn) {
				table.Advance(now, level)
			}
		}
		for _, m := range want {
			if m.due != 0 && m.due <= now {
				m.state, m.due = map[State]State{Running: Revoking, BackingOff: Ready}[m.state], 0
			}
		}
		for s := range Fresh {
			var all []uint64
			for j := range table.Ascend(s, 0) {
				all = append(all, j.Seq)
			}
			same("by state", all, table.Count(s), func(_ uint64, m *model) bool { return m.state == s })
			same("as the owner heard", all, o.counts[s], func(_ uint64, m *model) bool { return m.state == s })
			same("by group", slices.Collect(groups[1].Ascend(s, 0)), groups[1].Count(s), func(seq uint64, m *model) bool { return m.state == s && seq%2 == 1 })
		}
		if got, stored := table.StoredOn(lines[0])+table.StoredOn(lines[1]), len(state.Out)+len(state.Back); got != stored {
			t.Fatalf("the subjects have %d jobs of %d", got, stored)
		}
		same("by holder", slices.Collect(table.HeldBy("x")), table.Holds("x"), func(_ uint64, m *model) bool { return m.boot == "x" })
		same("by level", slices.Collect(table.Returned(0)), table.Level(0).Count(Ready)+table.Level(0).Count(BackingOff), func(seq uint64, m *model) bool {
			return seq%2 == 0 && (m.state == Ready || m.state == BackingOff)
		})
	}
}

type owner struct {
	now     *journal.Instant
	groupOf func(string) *Group
	counts  [Finished + 1]int
}

func (o *owner) GroupOf(subject string) *Group       { return o.groupOf(subject) }
func (o *owner) Instant(t time.Time) journal.Instant { return journal.InstantOf(t) }
func (o *owner) Now() journal.Instant                { return *o.now }
func (o *owner) Loaded(*Job)                         {}

func (o *owner) Expiry(t journal.Instant) journal.Instant { return t }

func (o *owner) Moved(_ string, from, to State) {
	o.counts[from]--
	o.counts[to]++
}

func TestAGroupListsAnInterruptedJobOnlyAsReady(t *testing.T) {
	now, group := journal.Instant(time.Hour), new(Group)
	table := New(journal.NewState(), &owner{now: &now, groupOf: func(string) *Group { return group }})
	table.Reset(1)
	table.Apply(now, &journal.Op{Kind: journal.Back, Seq: 1, Past: journal.Past{Pause: journal.GaveWay}})
	expect.Equal(t, "the ready jobs", slices.Collect(group.Ascend(Ready, 0)), []uint64{1})
	expect.Equal(t, "the running jobs", slices.Collect(group.Ascend(Running, 0)), nil)
}
