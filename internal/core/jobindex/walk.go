package jobindex

import (
	"iter"
	"math"
)

// StepRows limits the number of rows that one step of a [Walk] examines, whether or not they match.
const StepRows = 2 * segmentRows

// Walk is the cursor of a lookup that runs in several steps. It holds the range of positions that remain to be
// searched, and each step lowers the upper end of that range. The index is allowed to change between steps. A row that
// is present throughout is yielded exactly once. The zero value is a finished walk.
type Walk struct{ From, Below uint64 }

// Everything returns a walk over all positions.
func Everything() Walk { return Walk{Below: math.MaxUint64} }

// Done reports whether the walk has searched its whole range, or the caller has stopped iterating during a step.
func (w *Walk) Done() bool { return w.Below <= w.From }

func (w *Walk) covers(pos uint64) bool { return pos >= w.From && pos < w.Below }

// StepByID performs one bounded step of a search by job id, and advances the cursor w. It yields the rows that it finds
// for the given id hash, newest first.
func (x *Index[T]) StepByID(id ID, w *Walk) iter.Seq[Row[T]] {
	return func(yield func(Row[T]) bool) {
		x.step(w, func(s *segment[T]) (looked int, more bool) {
			for at := s.ids[id.bucket()]; at != 0; at = s.rows[at-1].olderID {
				looked++
				if r := &s.rows[at-1]; r.ID == id && w.covers(r.Pos) && !yield(*r) {
					return looked, false
				}
			}
			return looked, true
		})
	}
}

// StepByGroup performs one bounded step of a search by [Group], and advances the cursor w. It yields the rows that it
// finds for the given group, newest first.
func (x *Index[T]) StepByGroup(g Group, w *Walk) iter.Seq[Row[T]] {
	return func(yield func(Row[T]) bool) {
		x.step(w, func(s *segment[T]) (looked int, more bool) {
			for at := s.groups[g.bucket()]; at != 0; at = s.rows[at-1].olderGroup {
				looked++
				if r := &s.rows[at-1]; r.Group == g && w.covers(r.Pos) && !yield(*r) {
					return looked, false
				}
			}
			return looked, true
		})
	}
}

// step performs one bounded step of a lookup. It calls the search function for the segments in the cursor's range,
// newest first, and advances the cursor past them. It stops when one more segment could bring the number of examined
// rows above StepRows. A segment in which no row was examined counts as one row.
func (x *Index[T]) step(w *Walk, search func(*segment[T]) (looked int, more bool)) {
	i, offset := x.find(w.Below)
	if offset == 0 {
		i--
	}
	for spent := 0; i >= 0 && !w.Done(); i-- {
		if spent+segmentRows > StepRows {
			return
		}
		looked, more := search(x.segments[i])
		if !more {
			break
		}
		spent += max(looked, 1)
		w.Below = x.segments[i].rows[0].Pos
	}
	w.Below = w.From
}

// ByGroup yields all rows that have the given [Group] and lie below the given position, newest first. Its work is not
// bounded, so use it only if every group has few rows.
func (x *Index[T]) ByGroup(g Group, below uint64) iter.Seq[Row[T]] {
	return func(yield func(Row[T]) bool) {
		for w := (Walk{Below: below}); !w.Done(); {
			x.StepByGroup(g, &w)(yield)
		}
	}
}
