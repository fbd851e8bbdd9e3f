package jobindex

import (
	"iter"
	"slices"
	"sort"
)

const (
	segmentRows = 8192 // must fit into a link, which has 16 bits
	buckets     = segmentRows / 2
)

// link points to a row in a hash chain. It is the row's index in its segment plus one, and 0 marks the end of the
// chain.
type link uint16

// Row is an entry of an index.
type Row[T any] struct {
	Value T // the first field, so that an empty struct needs no padding
	Pos   uint64
	Group Group
	ID    ID

	olderID, olderGroup link // the previous rows in its two hash chains
}

// segment is a hash table over a run of consecutive rows. It is never empty.
type segment[T any] struct {
	rows        []Row[T]
	ids, groups [buckets]link // the newest row of each bucket
}

func (s *segment[T]) add(r Row[T]) {
	self := link(len(s.rows) + 1)
	if r.ID != 0 {
		r.olderID = s.ids[r.ID.bucket()]
		s.ids[r.ID.bucket()] = self
	}
	r.olderGroup = s.groups[r.Group.bucket()]
	s.groups[r.Group.bucket()] = self
	s.rows = append(s.rows, r)
}

// Index holds rows in ascending order of position. The zero value is empty.
type Index[T any] struct {
	segments []*segment[T]
	rows     int
	swept    uint64 // the position at which the next Sweep continues
}

// Len returns the number of rows.
func (x *Index[T]) Len() int { return x.rows }

// Add appends a row. Its position must be greater than that of every existing row.
func (x *Index[T]) Add(r Row[T]) {
	switch n := len(x.segments); {
	case n == 0:
		x.segments = append(x.segments, new(segment[T]))
	case len(x.segments[n-1].rows) == segmentRows:
		x.segments = append(x.segments, &segment[T]{rows: make([]Row[T], 0, segmentRows)})
	}
	x.segments[len(x.segments)-1].add(r)
	x.rows++
}

// Has reports whether there is a row at a position.
func (x *Index[T]) Has(pos uint64) bool {
	i, offset := x.find(pos)
	return i < len(x.segments) && x.segments[i].rows[offset].Pos == pos
}

// From yields the rows at or above a position, oldest first.
func (x *Index[T]) From(pos uint64) iter.Seq[Row[T]] {
	return func(yield func(Row[T]) bool) {
		first, skip := x.find(pos)
		for _, s := range x.segments[first:] {
			for _, r := range s.rows[skip:] {
				if !yield(r) {
					return
				}
			}
			skip = 0
		}
	}
}

// Below yields the rows below a position, newest first.
func (x *Index[T]) Below(pos uint64) iter.Seq[Row[T]] {
	return func(yield func(Row[T]) bool) {
		last, end := x.find(pos)
		for i := min(last, len(x.segments)-1); i >= 0; i-- {
			rows := x.segments[i].rows
			if i == last {
				rows = rows[:end]
			}
			for _, r := range slices.Backward(rows) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// find locates the first row whose position is at least pos. It returns the index of the row's segment, and the row's
// offset in that segment. If there is no such row, segment is the number of segments.
func (x *Index[T]) find(pos uint64) (segment, offset int) {
	segment = sort.Search(len(x.segments), func(i int) bool {
		rows := x.segments[i].rows
		return rows[len(rows)-1].Pos >= pos
	})
	if segment == len(x.segments) {
		return segment, 0
	}
	rows := x.segments[segment].rows
	return segment, sort.Search(len(rows), func(i int) bool { return rows[i].Pos >= pos })
}

// DropBelow removes the rows below a position.
func (x *Index[T]) DropBelow(pos uint64) {
	whole, part := x.find(pos)
	for _, s := range x.segments[:whole] {
		x.rows -= len(s.rows)
	}
	x.segments = slices.Delete(x.segments, 0, whole)
	if part > 0 {
		x.filter(0, func(r Row[T]) bool { return r.Pos < pos })
	}
}

// KeepNewest removes all but the newest n rows, where n must be at least 1. It returns the position of the oldest
// remaining row, or 0 if it removed nothing.
func (x *Index[T]) KeepNewest(n int) uint64 {
	extra := x.rows - n
	if extra <= 0 {
		return 0
	}
	i := 0
	for ; extra >= len(x.segments[i].rows); i++ {
		extra -= len(x.segments[i].rows)
	}
	oldest := x.segments[i].rows[extra].Pos
	x.DropBelow(oldest)
	return oldest
}

// Delete removes the row at a position, if there is one.
func (x *Index[T]) Delete(pos uint64) {
	if i, _ := x.find(pos); i < len(x.segments) {
		x.filter(i, func(r Row[T]) bool { return r.Pos == pos })
	}
}

// Sweep performs one step of an incremental cleanup. It removes the rows for which shouldRemove is true from one
// segment of the index, and the next call continues with the following segment. When no segment is left, Sweep returns
// false, and the next call starts again with the first segment.
func (x *Index[T]) Sweep(shouldRemove func(Row[T]) bool) (more bool) {
	i, _ := x.find(x.swept)
	if i == len(x.segments) {
		x.swept = 0
		return false
	}
	rows := x.segments[i].rows
	x.swept = rows[len(rows)-1].Pos + 1
	x.filter(i, shouldRemove)
	return true
}

// filter removes the rows for which shouldRemove is true from segment i. It merges the remaining rows into the previous
// segment if they fit, so that segments stay half full on average.
func (x *Index[T]) filter(i int, shouldRemove func(Row[T]) bool) {
	s := x.segments[i]
	left := slices.DeleteFunc(s.rows, shouldRemove)
	x.rows -= len(s.rows) - len(left)
	switch {
	case len(left) == 0:
		x.segments = slices.Delete(x.segments, i, i+1)
	case i > 0 && len(x.segments[i-1].rows)+len(left) <= segmentRows:
		s = x.segments[i-1]
		x.segments = slices.Delete(x.segments, i, i+1)
	case len(left) == len(s.rows):
		return
	default:
		*s = segment[T]{rows: left[:0]} // rebuild the hash chains in place
	}
	for _, r := range left {
		s.add(r)
	}
}
