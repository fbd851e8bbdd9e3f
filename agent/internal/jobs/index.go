package jobs

import (
	"iter"
	"slices"
)

// entry is a job in an index. Entries are ordered by tag, then by sequence.
type entry struct {
	tag int64
	seq uint64
}

func (e entry) before(o entry) bool { return e.tag < o.tag || e.tag == o.tag && e.seq < o.seq }

// pageSize bounds how many entries an insertion or removal moves.
const pageSize = 128

// index is an ordered set, kept as sorted pages. No page is empty unless it is the only one. The zero value is empty.
type index struct {
	pages [][]entry
	size  int
}

// find returns the position of the first entry that is not before e, or the end of the last page. There must be a page.
func (x *index) find(e entry) (page, at int) {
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

// add inserts an entry that is not there.
func (x *index) add(e entry) {
	if x.pages == nil {
		x.pages = make([][]entry, 1)
	}
	x.size++
	page, at := x.find(e)
	p := slices.Insert(x.pages[page], at, e)
	x.pages[page] = p
	if len(p) == pageSize { // both halves are copied, so that neither keeps room that it may never use
		x.pages[page] = slices.Clone(p[:pageSize/2])
		x.pages = slices.Insert(x.pages, page+1, slices.Clone(p[pageSize/2:]))
	}
}

// remove deletes an entry that is there.
func (x *index) remove(e entry) {
	x.size--
	page, at := x.find(e)
	x.pages[page] = slices.Delete(x.pages[page], at, at+1)
	if len(x.pages[page]) == 0 && len(x.pages) > 1 {
		x.pages = slices.Delete(x.pages, page, page+1)
	}
}

// from returns the first entry that is not before e.
func (x *index) from(e entry) (entry, bool) {
	if x.size == 0 {
		return entry{}, false
	}
	page, at := x.find(e)
	if at == len(x.pages[page]) {
		return entry{}, false
	}
	return x.pages[page][at], true
}

// last returns the last entry. There must be one.
func (x *index) last() entry {
	p := x.pages[len(x.pages)-1]
	return p[len(p)-1]
}

// next returns the lowest sequence above after that has one of the tags; 0 if there is none.
func (x *index) next(after uint64, tags ...int64) (seq uint64) {
	for _, tag := range tags {
		e, ok := x.from(entry{tag, after + 1})
		if ok && e.tag == tag && e.seq > after && (seq == 0 || e.seq < seq) {
			seq = e.seq
		}
	}
	return seq
}

// ascend yields the sequences above after that have one of the tags. It searches anew for each, so the index may change meanwhile.
func (x *index) ascend(after uint64, tags ...int64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for seq := x.next(after, tags...); seq != 0 && yield(seq); {
			seq = x.next(seq, tags...)
		}
	}
}
