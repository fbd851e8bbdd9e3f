package journal

import (
	"iter"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/core/mapcursor"
)

// undeletedEntry describes a finished message that is still in the stream. The form is compact because there can be a
// million such messages.
type undeletedEntry struct {
	offset  uint16
	plain   bool   // the message has no publisher's id
	subject uint32 // an index into Remains.subjects
}

const undeletedChunkSize = 1024

// Remains is the set of messages that are finished, but not yet deleted from the stream. The leader subtracts them from
// the stream's message counts, and deletes them in batches. The zero value is empty.
type Remains struct {
	chunks   map[uint64][]undeletedEntry // keyed by sequence / undeletedChunkSize; a chunk is not kept sorted
	count    int
	subjects []subjectCount
	indexes  map[string]uint32 // each subject's index in subjects
	free     []uint32          // unused indexes in subjects
}

type subjectCount struct {
	name  string
	count int
}

// Len returns the number of finished messages that are still stored.
func (r *Remains) Len() int { return r.count }

// On returns the number of finished messages that are still stored on subject.
func (r *Remains) On(subject string) int {
	if index, known := r.indexes[subject]; known {
		return r.subjects[index].count
	}
	return 0
}

// Subjects returns a cursor over the subjects on which finished messages are still stored.
func (r *Remains) Subjects() *mapcursor.Cursor[string] { return mapcursor.Over(r.indexes) }

// maxDroppedPerCall is the approximate limit on the messages that one call of Remains.Drop forgets.
const maxDroppedPerCall = 1 << 14

// Drop forgets the messages that precede the given sequence, because the stream no longer has them. Each call handles
// one batch, starting with the oldest, and returns true if none is left.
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

// decrement updates the counts for a message that is leaving the set: the total, and the count of the message's
// subject. If the subject's count reaches zero, its index is freed for reuse.
func (r *Remains) decrement(m undeletedEntry) {
	r.count--
	l := &r.subjects[m.subject]
	if l.count--; l.count == 0 {
		delete(r.indexes, l.name)
		r.free = append(r.free, m.subject)
	}
}

// All iterates over the finished messages that are still stored, in ascending order of sequence.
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
	Plain bool // the message is known to have no publisher's id
}

// Has reports whether the finished message seq is listed as still stored.
func (r *Remains) Has(seq uint64) bool {
	_, listed := r.Get(seq)
	return listed
}

// Get returns the finished message seq, if it is listed as still stored.
func (r *Remains) Get(seq uint64) (Remain, bool) {
	for _, m := range r.chunks[seq/undeletedChunkSize] {
		if uint64(m.offset) == seq%undeletedChunkSize {
			return Remain{r.subjects[m.subject].name, m.plain}, true
		}
	}
	return Remain{}, false
}

// drop forgets the message seq, if the set has it.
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

// remove forgets the messages that precede the given sequence and match the predicate. The predicate receives each
// message's sequence and subject.
func (r *Remains) remove(below uint64, gone func(seq uint64, line string) bool) {
	for k, list := range r.chunks { // order does not matter: the chunks are independent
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
