package jobindex

import (
	"iter"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

type row = Row[struct{}]

func positions[T any](rows iter.Seq[Row[T]]) (list []uint64) {
	for r := range rows {
		list = append(list, r.Pos)
	}
	return list
}

// model is the obvious index: a list.
type model []row

func (m model) newestFirst(match func(row) bool) (list []uint64) {
	for _, r := range slices.Backward(m) {
		if match(r) {
			list = append(list, r.Pos)
		}
	}
	return list
}

func TestIndexAgreesWithAList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var x Index[struct{}]
	var m model
	last := uint64(0)
	for step := range 150 {
		for range 1 + random.IntN(segmentRows) {
			last += 1 + random.Uint64N(3)
			r := row{Pos: last, ID: ID(random.IntN(3 * buckets)), Group: Group(random.IntN(3 * buckets))}
			x.Add(r)
			m = append(m, r)
		}
		pick := m[random.IntN(len(m))]
		m = slices.DeleteFunc(m, remove(&x, m, pick.Pos, random.IntN(8)))
		check := func(what string, got []uint64, match func(row) bool) {
			if want := m.newestFirst(match); !slices.Equal(got, want) || x.Len() != len(m) {
				t.Fatalf("step %d: %s yields %d of %d rows, want %d of %d", step, what, len(got), x.Len(), len(want), len(m))
			}
		}
		pos := pick.Pos + random.Uint64N(2*segmentRows)
		check("ByID", withID(&x, pick.ID), func(r row) bool { return r.ID == pick.ID && r.ID != 0 })
		check("ByGroup", positions(x.ByGroup(pick.Group, pos)), func(r row) bool { return r.Group == pick.Group && r.Pos < pos })
		check("Below", positions(x.Below(pos)), func(r row) bool { return r.Pos < pos })
		from := positions(x.From(pos))
		slices.Reverse(from)
		check("From", from, func(r row) bool { return r.Pos >= pos })
	}
}

// remove removes rows in one of several ways, and returns which should be gone.
func remove(x *Index[struct{}], m model, pos uint64, way int) func(row) bool {
	switch way {
	case 0:
		x.DropBelow(pos)
	case 1:
		x.KeepNewest(len(m.newestFirst(func(r row) bool { return r.Pos >= pos })))
	case 2:
		shouldRemove := func(r row) bool { return (r.Pos+pos)%3 > 0 }
		sweepAll(x, shouldRemove)
		return shouldRemove
	default:
		x.Delete(pos)
		return func(r row) bool { return r.Pos == pos }
	}
	return func(r row) bool { return r.Pos < pos }
}

func sweepAll(x *Index[struct{}], shouldRemove func(row) bool) {
	for more := true; more; {
		more = x.Sweep(shouldRemove)
	}
}

func TestSparseSegmentsAreJoined(t *testing.T) {
	var x Index[struct{}]
	for pos := range uint64(20 * segmentRows) {
		x.Add(row{Pos: pos})
	}
	sweepAll(&x, func(r row) bool { return r.Pos%segmentRows > 0 })
	if x.Len() != 20 || len(x.segments) != 1 {
		t.Errorf("%d rows in %d segments, want 20 in one", x.Len(), len(x.segments))
	}
}

func heap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// BenchmarkDesigns compares the index with the obvious alternative, maps of strings, at a million jobs of 1,000 tenants.
func BenchmarkDesigns(b *testing.B) {
	const jobs = 1_000_000
	id := func(i int) string { return "order-" + strconv.Itoa(i*7919%jobs) }
	measure := func(b *testing.B, add func(id, key string, seq uint64), find func(id string) int) {
		before := heap()
		for i := range jobs {
			add(id(i), strconv.Itoa(i%1000), uint64(i))
		}
		size := heap() - before
		for i := 0; b.Loop(); i++ {
			if find(id(i)) == 0 {
				b.Fatal("not found")
			}
		}
		b.ReportMetric(size/jobs, "B/job")
		runtime.KeepAlive(add)
	}
	b.Run("segments", func(b *testing.B) {
		type value [16]byte // as large as the tracker's
		var x Index[value]
		add := func(id, key string, seq uint64) { x.Add(Row[value]{Pos: seq, ID: IDOf(id), Group: GroupOf(key, 0)}) }
		measure(b, add, func(id string) int { return len(withID(&x, IDOf(id))) })
	})
	b.Run("maps", func(b *testing.B) {
		ids, tenants := map[string][]uint64{}, map[string][]uint64{}
		add := func(id, key string, seq uint64) {
			ids[id] = append(ids[id], seq)
			tenants[key] = append(tenants[key], seq)
		}
		measure(b, add, func(id string) int { return len(ids[id]) })
	})
}

func TestHasFindsOnlyExactPositions(t *testing.T) {
	var x Index[struct{}]
	x.Add(Row[struct{}]{Pos: 5})
	expect.Equal(t, "the positions 4 to 6", []bool{x.Has(4), x.Has(5), x.Has(6)}, []bool{false, true, false})
}

func TestATenantMatchesAllItsClassesAndNoOtherTenant(t *testing.T) {
	expect.Equal(t, "its own group", OfTenant(new("a"))(GroupOf("a", 3)), true)
	expect.Equal(t, "another group", OfTenant(new("a"))(GroupOf("b", 3)), false)
	expect.Equal(t, "without a tenant", OfTenant(nil)(GroupOf("b", 3)), true)
}

func TestSegmentsAreMergedOnlyIfTheyFit(t *testing.T) {
	var x Index[struct{}]
	for pos := range uint64(segmentRows + 2) {
		x.Add(Row[struct{}]{Pos: pos})
	}
	x.filter(0, func(r Row[struct{}]) bool { return r.Pos == 0 })
	x.filter(1, func(Row[struct{}]) bool { return false })
	expect.Equal(t, "the segments for one row too many", len(x.segments), 2)
	x.filter(1, func(r Row[struct{}]) bool { return r.Pos == segmentRows })
	expect.Equal(t, "the segments", len(x.segments), 1)
}

func TestRemovalsAtTheEdgesOfSegments(t *testing.T) {
	var x Index[struct{}]
	for pos := range uint64(segmentRows + 1) {
		x.Add(Row[struct{}]{Pos: 1 + pos})
	}
	expect.Equal(t, "the oldest row if nothing is dropped", x.KeepNewest(segmentRows+1), 0)
	expect.Equal(t, "the oldest row after a whole segment", x.KeepNewest(1), segmentRows+1)
	x.Delete(segmentRows + 2)
	expect.Equal(t, "the rows after deleting an unknown one", x.rows, 1)
	x.DropBelow(segmentRows + 2)
	expect.Equal(t, "the rows", x.rows, 0)
}
