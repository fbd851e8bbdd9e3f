package journal

import "slices"

// maxFinishers bounds for how many messages it is known which delivery finished them.
const maxFinishers = 1 << 14

// finisher is a delivery that was acked, or cancelled.
type finisher struct {
	Delivery
	seq       uint64
	cancelled bool
}

// finishers remembers which deliveries finished the latest messages. An app whose ack got no answer repeats it, and an app that works on
// a cancelled message is told so. That is rare, so the index is brought up to date only when somebody asks. The zero value is empty.
type finishers struct {
	ring    []finisher     // number n is at n % maxFinishers
	count   int            // how many there were
	index   map[uint64]int // their numbers by sequence; may name some that the ring has dropped
	indexed int            // the first number that it lacks
}

func (f *finishers) add(one finisher) {
	if len(f.ring) < maxFinishers {
		f.ring = append(f.ring, one)
	} else {
		f.ring[f.count%maxFinishers] = one
	}
	f.count++
}

// oldest returns the first number that is remembered.
func (f *finishers) oldest() int { return f.count - len(f.ring) }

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

// latest returns up to most, the oldest first.
func (f *finishers) latest(limit int) (list []finisher) {
	for n := max(f.count-limit, f.oldest()); n < f.count; n++ {
		list = append(list, f.ring[n%maxFinishers])
	}
	return list
}

// cut forgets the messages from seq on.
func (f *finishers) cut(seq uint64) {
	kept := slices.DeleteFunc(f.latest(maxFinishers), func(one finisher) bool { return one.seq >= seq })
	*f = finishers{ring: kept, count: len(kept)}
}
