package delays

import (
	"container/heap"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

const (
	// handleBudget is how many handles the lines of a backlog share. Between two trims they can hold twice as many.
	handleBudget = 32 << 10
	// minHandlesPerLane is how many handles a line may hold however small its share is.
	minHandlesPerLane = 16
)

// subjectHead is the part of a subject before the tenant.
type subjectHead struct {
	due   bool
	class string
}

// address is a subject without its handle.
type address struct {
	subjectHead
	token string
}

func addressOf(d names.Delayed) address { return address{subjectHead{d.Due, d.Class}, d.Token} }

func (a address) message(handle string) names.Delayed {
	at, _ := names.ParseHandle(handle)
	return names.Delayed{Due: a.due, Class: a.class, Token: a.token, Handle: handle, At: at}
}

// lane is the messages of one address. It holds the handles of the earliest, and only counts the others.
type lane struct {
	address
	level        int
	handles      []string          // sorted, and so by time
	seqs         map[string]uint64 // of the first handles; see readTied
	firstOmitted string            // the first handle that is left out; "" if none is
	omitted      int               // about how many are
	listing      uint64            // the list that it was last filled from
	lastTurn     uint64            // its tenant's last turn at this level; 0 for none
	index        int               // in the heap; -1 while it is parked or empty
	parkedAt     time.Time
}

// head returns the earliest handle, or "" if the line is empty.
func (l *lane) head() string {
	if len(l.handles) > 0 {
		return l.handles[0]
	}
	return l.firstOmitted
}

// backlog is the mover's bounded view of the messages whose time has come. It does no I/O. It may name messages that are gone: the
// mover finds that out when it reads them.
type backlog struct {
	def    config.Queue
	lanes  map[address]*lane
	heads  []subjectHead // of all lines so far
	ready  laneHeap
	parked []*lane // in the order of parking

	size      int       // messages, omitted ones included
	added     int       // handles since the last trim
	oldest    time.Time // no message is earlier
	listing   uint64
	turnCount uint64 // counts turns
}

func newBacklog(def config.Queue) *backlog {
	return &backlog{def: def, lanes: map[address]*lane{}}
}

// hasSameOrder reports whether a definition gives the order that the backlog has.
func (b *backlog) hasSameOrder(def config.Queue) bool {
	return def.Levels == b.def.Levels && def.DefaultPriority == b.def.DefaultPriority && def.KeysApart() == b.def.KeysApart()
}

// laneOf returns the line of a message, and creates it if necessary.
func (b *backlog) laneOf(d names.Delayed) *lane {
	if len(b.lanes) == 0 || d.At.Before(b.oldest) {
		b.oldest = d.At
	}
	a := addressOf(d)
	if l := b.lanes[a]; l != nil {
		return l
	}
	l := &lane{address: a, level: levelOf(b.def, d), index: -1}
	for sibling := range b.siblings(l) {
		l.lastTurn = sibling.lastTurn
	}
	if !slices.Contains(b.heads, a.subjectHead) {
		b.heads = append(b.heads, a.subjectHead)
	}
	b.lanes[a] = l
	return l
}

// add notes one message.
func (b *backlog) add(d names.Delayed) {
	l := b.laneOf(d)
	if l.firstOmitted != "" && d.Handle >= l.firstOmitted {
		l.omitted++
		b.size++
		return
	}
	i, known := slices.BinarySearch(l.handles, d.Handle)
	if known {
		return
	}
	l.handles = slices.Insert(l.handles, i, strings.Clone(d.Handle)) // the clone lets go of the subject
	b.size++
	b.fixHeap(l)
	if b.added++; b.added >= handleBudget {
		b.trim()
	}
}

// beginListing returns a function that adds the messages of one list. They replace the contents of their lines.
func (b *backlog) beginListing() func(names.Delayed) {
	b.listing++
	return func(d names.Delayed) {
		if l := b.laneOf(d); l.listing != b.listing {
			l.listing = b.listing
			b.clearLane(l)
		}
		b.add(d)
	}
}

// markForListing notes the first message of a line, which is to be listed when its turn comes.
func (b *backlog) markForListing(first names.Delayed) {
	l := b.laneOf(first)
	b.clearLane(l)
	l.firstOmitted = first.Handle
	b.fixHeap(l)
}

// clearLane forgets the messages of a line. The line keeps its turn.
func (b *backlog) clearLane(l *lane) {
	b.size -= len(l.handles) + l.omitted
	l.handles, l.firstOmitted, l.omitted = nil, "", 0
	b.fixHeap(l)
}

// releaseIfEmpty forgets a line if it is empty.
func (b *backlog) releaseIfEmpty(l *lane) {
	if l.head() == "" {
		delete(b.lanes, l.address)
	}
}

// trim cuts each line to its share of the window. Shares go by length, because so does the cost of listing a line again.
func (b *backlog) trim() {
	b.added = 0
	for _, l := range b.lanes {
		share := int64(len(l.handles)+l.omitted) * handleBudget / int64(b.size)
		if keep := max(int(share), minHandlesPerLane); keep < len(l.handles) {
			l.firstOmitted = l.handles[keep]
			l.omitted += len(l.handles) - keep
			l.handles = slices.Clone(l.handles[:keep])
		}
	}
}

// fixHeap restores the heap after a change to one line.
func (b *backlog) fixHeap(l *lane) {
	switch ready := l.head() != "" && l.parkedAt.IsZero(); {
	case ready && l.index < 0:
		heap.Push(&b.ready, l)
	case ready:
		heap.Fix(&b.ready, l.index)
	case l.index >= 0:
		heap.Remove(&b.ready, l.index)
	}
}
