package journal

import "slices"

// maxFinishers is the number of recently finished jobs for which the state remembers the final delivery.
const maxFinishers = 1 << 14

// finisher records which delivery of a job was running when the job was acked or cancelled.
type finisher struct {
	Delivery
	seq       uint64
	cancelled bool
}

// finishers remembers, for the most recently finished jobs, which delivery was running when each job ended. The leader
// needs that to answer a repeated ack, and to tell an app that its job was cancelled.
//
// The entries are in a ring buffer with an index by sequence. Lookups are rare, so the index is updated only during a
// lookup. The zero value is empty.
type finishers struct {
	ring    []finisher     // entry n is at index n % maxFinishers
	count   int            // how many entries were ever added
	index   map[uint64]int // entry numbers by sequence; may include entries that the ring has dropped
	indexed int            // the first entry number that index lacks
}

func (f *finishers) add(one finisher) {
	if len(f.ring) < maxFinishers {
		f.ring = append(f.ring, one)
	} else {
		f.ring[f.count%maxFinishers] = one
	}
	f.count++
}

// oldest returns the number of the oldest entry that is still in the ring buffer. Entries are numbered from 0, in the
// order in which they were added.
func (f *finishers) oldest() int { return f.count - len(f.ring) }

// find returns the entry for job seq, if the ring still has it. It first brings the index up to date, and rebuilds it
// if it has grown too large.
func (f *finishers) find(seq uint64) (finisher, bool) {
	if f.index == nil || len(f.index)+f.count-f.indexed > 2*maxFinishers {
		f.index, f.indexed = map[uint64]int{}, 0
	}
	for f.indexed = max(f.indexed, f.oldest()); f.indexed < f.count; f.indexed++ {
		f.index[f.ring[f.indexed%maxFinishers].seq] = f.indexed
	}
	n, ok := f.index[seq]
	if !ok || n < f.oldest() {
		return finisher{}, false
	}
	return f.ring[n%maxFinishers], true
}

// latest returns up to limit of the most recent entries, the oldest first.
func (f *finishers) latest(limit int) (list []finisher) {
	for n := max(f.count-limit, f.oldest()); n < f.count; n++ {
		list = append(list, f.ring[n%maxFinishers])
	}
	return list
}

// cut forgets the entries for all sequences from seq on.
func (f *finishers) cut(seq uint64) {
	kept := slices.DeleteFunc(f.latest(maxFinishers), func(one finisher) bool { return one.seq >= seq })
	*f = finishers{ring: kept, count: len(kept)}
}
