package journal

import (
	"iter"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/mapcursor"
)

// remain is a finished message that is still in the stream. There can be a million of them.
type remain struct {
	off   uint16
	plain bool   // without an id of its publisher's
	line  uint32 // its place in Remains.lines
}

const remainBits = 1024

// Remains are the finished messages that the stream still has. The leader subtracts them from its counts, and removes them in batches.
// The zero value has none.
type Remains struct {
	chunks map[uint64][]remain // by sequence / remainBits, in the order in which they were finished
	count  int
	lines  []remainLine
	places map[string]uint32 // in lines
	free   []uint32          // places of lines that have none
}

type remainLine struct {
	name  string
	count int
}

// Len is how many there are.
func (r *Remains) Len() int { return r.count }

// On returns how many there are on a subject.
func (r *Remains) On(subject string) int {
	if place, known := r.places[subject]; known {
		return r.lines[place].count
	}
	return 0
}

// Subjects walks through the subjects that have some.
func (r *Remains) Subjects() *mapcursor.Cursor[string] { return mapcursor.Over(r.places) }

// droppedAtOnce is about how many one call of Drop forgets.
const droppedAtOnce = 1 << 14

// Drop forgets the oldest ones below a sequence, which the stream does not have any more, and reports whether those were all.
func (r *Remains) Drop(below uint64) (all bool) {
	end, n := below, 0
	for seq := range r.All() {
		if n++; seq >= below || n > droppedAtOnce {
			end = min(seq, below)
			break
		}
	}
	r.remove(end, func(uint64, string) bool { return true })
	return end == below
}

func (r *Remains) add(seq uint64, line string, plain bool) {
	if r.chunks == nil {
		r.chunks, r.places = map[uint64][]remain{}, map[string]uint32{}
	}
	place, known := r.places[line]
	if !known {
		if n := len(r.free); n > 0 {
			place, r.free = r.free[n-1], r.free[:n-1]
			r.lines[place].name = line
		} else {
			place = uint32(len(r.lines))
			r.lines = append(r.lines, remainLine{name: line})
		}
		r.places[line] = place
	}
	k := seq / remainBits
	r.chunks[k] = append(r.chunks[k], remain{uint16(seq % remainBits), plain, place})
	r.lines[place].count++
	r.count++
}

// less counts one less.
func (r *Remains) less(m remain) {
	r.count--
	l := &r.lines[m.line]
	if l.count--; l.count == 0 {
		delete(r.places, l.name)
		r.free = append(r.free, m.line)
	}
}

// All gives each one's sequence and line, and whether it is known to have no id, in ascending order.
func (r *Remains) All() iter.Seq2[uint64, Remain] {
	return func(yield func(uint64, Remain) bool) {
		for _, k := range slices.Sorted(maps.Keys(r.chunks)) {
			list := r.chunks[k]
			slices.SortFunc(list, func(a, b remain) int { return int(a.off) - int(b.off) })
			for _, m := range list {
				if !yield(k*remainBits+uint64(m.off), Remain{r.lines[m.line].name, m.plain}) {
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
	return slices.ContainsFunc(r.chunks[seq/remainBits], func(m remain) bool { return uint64(m.off) == seq%remainBits })
}

// drop forgets one.
func (r *Remains) drop(seq uint64) {
	k := seq / remainBits
	list := r.chunks[k]
	for i, m := range list {
		if uint64(m.off) == seq%remainBits {
			list[i] = list[len(list)-1]
			r.chunks[k] = list[:len(list)-1]
			if len(list) == 1 {
				delete(r.chunks, k)
			}
			r.less(m)
			return
		}
	}
}

// remove forgets those for which gone is true, below a bound.
func (r *Remains) remove(below uint64, gone func(seq uint64, line string) bool) {
	for k, list := range r.chunks { // each by itself
		if k*remainBits >= below {
			continue
		}
		left := slices.DeleteFunc(list, func(m remain) bool {
			seq := k*remainBits + uint64(m.off)
			if seq >= below || !gone(seq, r.lines[m.line].name) {
				return false
			}
			r.less(m)
			return true
		})
		if r.chunks[k] = left; len(left) == 0 {
			delete(r.chunks, k)
		}
	}
}
