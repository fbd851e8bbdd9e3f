package jobindex

import (
	"slices"
	"testing"
)

// withID returns the positions of a whole walk.
func withID[T any](x *Index[T], id ID) (list []uint64) {
	for w := Everything(); !w.Done(); {
		list = append(list, positions(x.StepByID(id, &w))...)
	}
	return list
}

// flood returns an index whose rows all have id 1 and group 1.
func flood(rows uint64) *Index[struct{}] {
	x := new(Index[struct{}])
	for pos := range rows {
		x.Add(row{Pos: pos + 1, ID: 1, Group: 1})
	}
	return x
}

func TestAStepCountsRowsThatOnlyShareItsBucket(t *testing.T) {
	x := flood(10 * StepRows)
	for name, c := range map[string]struct {
		id          ID
		group       Group
		steps, rows int
	}{
		"the flood":      {1, 1, 10, x.Len()},
		"its bucket":     {1 + buckets, 1 + 1<<32, 10, 0},
		"another bucket": {2, 2, 1, 0},
	} {
		steps, ofID, ofGroup := 0, 0, 0
		for a, b := Everything(), Everything(); !a.Done() && a == b; steps++ {
			ofID += len(positions(x.StepByID(c.id, &a)))
			ofGroup += len(positions(x.StepByGroup(c.group, &b)))
		}
		if steps != c.steps || ofID != c.rows || ofGroup != c.rows {
			t.Errorf("%s: %d and %d rows in %d steps, want %d in %d", name, ofID, ofGroup, steps, c.rows, c.steps)
		}
	}
}

func TestAWalkSurvivesTheJoiningOfSegments(t *testing.T) {
	x := flood(5 * StepRows)
	shouldRemove := func(pos uint64) bool { return pos%7 > 0 }
	var got []uint64
	for w := (Walk{From: 70, Below: 4 * StepRows}); !w.Done(); {
		got = append(got, positions(x.StepByID(1, &w))...)
		sweepAll(x, func(r row) bool { return shouldRemove(r.Pos) })
	}
	want := slices.DeleteFunc(positions(x.Below(4*StepRows)), func(pos uint64) bool { return pos < 70 })
	if got = slices.DeleteFunc(got, shouldRemove); !slices.Equal(got, want) {
		t.Errorf("%d rows, want each of %d once, newest first", len(got), len(want))
	}
}
