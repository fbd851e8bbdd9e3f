// Package ordered is a sorted set of job sequences, for the indexes of a queue's leader.
//
// # Guarantees
//
//   - A change or a lookup takes two binary searches, and moves at most one page of entries.
//   - An entry takes 16 to 32 bytes. In [Seqs], up to 64 neighbouring sequences share one.
//
// # Non-guarantees
//
//   - A Set is not safe for several goroutines.
package ordered

import (
	"iter"
	"slices"
)

// Entry is a job in a set. Entries are ordered by tag, then by sequence.
type Entry struct {
	Tag int64
	Seq uint64
}

func (e Entry) before(o Entry) bool { return e.Tag < o.Tag || e.Tag == o.Tag && e.Seq < o.Seq }

// pageSize bounds how many entries an insertion or removal moves.
const pageSize = 128

// Set is a sorted set of entries, stored in pages of bounded size. No page is empty unless it is the only one. The zero
// value is an empty set.
type Set struct {
	pages [][]Entry
	size  int
}

// find returns the page and index of the first entry that is greater than or equal to e. If there is none, it returns
// the end of the last page. The set must have at least one page.
func (x *Set) find(e Entry) (page, at int) {
	if p := x.pages[len(x.pages)-1]; len(p) > 0 && p[len(p)-1].before(e) { // most entries are added in ascending order
		return len(x.pages) - 1, len(p)
	}
	for end := len(x.pages) - 1; page < end; {
		mid := (page + end) / 2
		if p := x.pages[mid]; p[len(p)-1].before(e) {
			page = mid + 1
		} else {
			end = mid
		}
	}
	p := x.pages[page]
	for end := len(p); at < end; {
		mid := (at + end) / 2
		if p[mid].before(e) {
			at = mid + 1
		} else {
			end = mid
		}
	}
	return page, at
}

// Add inserts e, which must not be in the set yet.
func (x *Set) Add(e Entry) {
	if x.pages == nil {
		x.pages = make([][]Entry, 1)
	}
	x.size++
	page, at := x.find(e)
	p := slices.Insert(x.pages[page], at, e)
	x.pages[page] = p
	switch {
	case len(p) < pageSize:
	case at == pageSize-1: // the set grows at its end, so the page stays full
		x.pages[page] = p[:at]
		x.pages = append(x.pages, append(make([]Entry, 0, pageSize), e))
	default: // split the page, and copy both halves so that neither retains capacity that it may never use
		x.pages[page] = slices.Clone(p[:pageSize/2])
		x.pages = slices.Insert(x.pages, page+1, slices.Clone(p[pageSize/2:]))
	}
}

// Remove deletes e, which must be in the set.
func (x *Set) Remove(e Entry) {
	x.size--
	page, at := x.find(e)
	x.pages[page] = slices.Delete(x.pages[page], at, at+1)
	if len(x.pages[page]) == 0 && len(x.pages) > 1 {
		x.pages = slices.Delete(x.pages, page, page+1)
	}
}

// From returns the first entry that is greater than or equal to e, or false if there is none.
func (x *Set) From(e Entry) (Entry, bool) {
	if x.size == 0 {
		return Entry{}, false
	}
	page, at := x.find(e)
	if at == len(x.pages[page]) {
		return Entry{}, false
	}
	return x.pages[page][at], true
}

// Last returns the greatest entry. The set must not be empty.
func (x *Set) Last() Entry {
	p := x.pages[len(x.pages)-1]
	return p[len(p)-1]
}

// Next returns the lowest sequence that is greater than the given one, or 0 if there is none. It considers only the
// entries that have one of the given tags.
func (x *Set) Next(after uint64, tags ...int64) (seq uint64) {
	for _, tag := range tags {
		e, ok := x.From(Entry{tag, after + 1})
		if ok && e.Tag == tag && e.Seq > after && (seq == 0 || e.Seq < seq) {
			seq = e.Seq
		}
	}
	return seq
}

// Ascend yields the sequences of the entries that have one of the given tags, in ascending order. It starts above the
// given sequence. The caller is allowed to modify the set during the iteration, because each step searches the set
// again.
func (x *Set) Ascend(after uint64, tags ...int64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for seq := x.Next(after, tags...); seq != 0 && yield(seq); {
			seq = x.Next(seq, tags...)
		}
	}
}

// Len returns the number of entries.
func (x *Set) Len() int { return x.size }

// Pages returns all entries in order, without copying them. The result consists of the slices in which the set stores
// its entries, so it is valid only until the set changes.
func (x *Set) Pages() [][]Entry { return x.pages }
