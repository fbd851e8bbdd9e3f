package journal

import (
	"iter"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/mapcursor"
)

// undeletedEntry is a finished message that is still in the stream. There can be a million of them.
type undeletedEntry struct {
	offset  uint16
	plain   bool   // without an id of its publisher's
	subject uint32 // its place in Remains.lines
}

const undeletedChunkSize = 1024

// Remains are the finished messages that the stream still has. The leader subtracts them from its counts, and removes them in batches.
// The zero value has none.
type Remains struct {
	chunks   map[uint64][]undeletedEntry // by sequence / undeletedChunkSize, in the order in which they were finished
	count    int
	subjects []subjectCount
	indexes  map[string]uint32 // in lines
	free     []uint32          // places of lines that have none
}

type subjectCount struct {
	name  string
	count int
}

// Len is how many there are.
func (r *Remains) Len() int { return r.count }

// On returns how many there are on a subject.
func (r *Remains) On(subject string) int {
	if index, known := r.indexes[subject]; known {
		return r.subjects[index].count
	}
	return 0
}

// Subjects walks through the subjects that have some.
func (r *Remains) Subjects() *mapcursor.Cursor[string] { return mapcursor.Over(r.indexes) }

// maxDroppedPerCall is about how many one call of Drop forgets.
const maxDroppedPerCall = 1 << 14

// Drop forgets the oldest ones below a sequence, which the stream does not have any more, and reports whether those were all.
func (r *Remains) Drop(below uint64) (all bool) {
	end, n := below, 0
	for seq := range r.All() {
		if n++; seq >= below || n > maxDroppedPerCall {
			end = min(seq, below)
			break
		}
	}
	r.remove(end, func(uint64, string) bool { return true })
	return end == below
}

func (r *Remains) add(seq uint64, subject string, plain bool) {
	if r.chunks == nil {
		r.chunks, r.indexes = map[uint64][]undeletedEntry{}, map[string]uint32{}
	}
	index, known := r.indexes[subject]
	if !known {
		if n := len(r.free); n > 0 {
			index, r.free = r.free[n-1], r.free[:n-1]
			r.subjects[index].name = subject
		} else {
			index = uint32(len(r.subjects))
			r.subjects = append(r.subjects, subjectCount{name: subject})
		}
		r.indexes[subject] = index
	}
	k := seq / undeletedChunkSize
	r.chunks[k] = append(r.chunks[k], undeletedEntry{uint16(seq % undeletedChunkSize), plain, index})
	r.subjects[index].count++
	r.count++
}

// decrement counts one less.
func (r *Remains) decrement(m undeletedEntry) {
	r.count--
	l := &r.subjects[m.subject]
	if l.count--; l.count == 0 {
		delete(r.indexes, l.name)
		r.free = append(r.free, m.subject)
	}
}

// All gives each one's sequence and line, and whether it is known to have no id, in ascending order.
func (r *Remains) All() iter.Seq2[uint64, Remain] {
	return func(yield func(uint64, Remain) bool) {
		for _, k := range slices.Sorted(maps.Keys(r.chunks)) {
			list := r.chunks[k]
			slices.SortFunc(list, func(a, b undeletedEntry) int { return int(a.offset) - int(b.offset) })
			for _, m := range list {
				if !yield(k*undeletedChunkSize+uint64(m.offset), Remain{r.subjects[m.subject].name, m.plain}) {
					return
				}
			}
		}
	}
}

// Remain is a finished message that is still stored.
type Remain struct {
	Line  string
	Plain bool // it has no id of its publisher's
}

func (r *Remains) has(seq uint64) bool {
	return slices.ContainsFunc(r.chunks[seq/undeletedChunkSize], func(m undeletedEntry) bool { return uint64(m.offset) == seq%undeletedChunkSize })
}

// drop forgets one.
func (r *Remains) drop(seq uint64) {
	k := seq / undeletedChunkSize
	list := r.chunks[k]
	for i, m := range list {
		if uint64(m.offset) == seq%undeletedChunkSize {
			list[i] = list[len(list)-1]
			r.chunks[k] = list[:len(list)-1]
			if len(list) == 1 {
				delete(r.chunks, k)
			}
			r.decrement(m)
			return
		}
	}
}

// remove forgets those for which gone is true, below a bound.
func (r *Remains) remove(below uint64, gone func(seq uint64, line string) bool) {
	for k, list := range r.chunks { // each by itself
		if k*undeletedChunkSize >= below {
			continue
		}
		left := slices.DeleteFunc(list, func(m undeletedEntry) bool {
			seq := k*undeletedChunkSize + uint64(m.offset)
			if seq >= below || !gone(seq, r.subjects[m.subject].name) {
				return false
			}
			r.decrement(m)
			return true
		})
		if r.chunks[k] = left; len(left) == 0 {
			delete(r.chunks, k)
		}
	}
}
