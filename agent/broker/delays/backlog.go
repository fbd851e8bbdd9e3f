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
	// handleBudget is how many handles all lanes of a backlog keep together. Between two trims they can hold twice as
	// many.
	handleBudget = 32 << 10
	// minHandlesPerLane is how many handles a lane may keep, however small its share of the budget is.
	minHandlesPerLane = 16
)

// subjectHead holds the tokens of a delayed job's subject that precede the tenant: the state (scheduled or due) and the
// priority class.
type subjectHead struct {
	due   bool
	class string
}

// address is a delayed job's subject without the final handle token. It identifies a lane of the backlog.
type address struct {
	subjectHead
	token string
}

func addressOf(d names.Delayed) address { return address{subjectHead{d.Due, d.Class}, d.Token} }

// message returns the full subject of the delayed job that has this address and the given handle.
func (a address) message(handle string) names.Delayed {
	at, _ := names.ParseHandle(handle)
	return names.Delayed{Due: a.due, Class: a.class, Token: a.token, Handle: handle, At: at}
}

// lane holds the due jobs of one tenant that share a priority class and state. To bound memory, it stores the handles
// of the earliest jobs and only counts the rest.
type lane struct {
	address
	level        int
	handles      []string          // sorted, and therefore in the order of due time
	seqs         map[string]uint64 // the stream sequences of the first handles; see readTied
	firstOmitted string            // the earliest handle that is not stored; "" if all are
	omitted      int               // about how many handles are not stored
	listing      uint64            // the listing that last filled the lane
	lastTurn     uint64            // the tenant's last turn at this level; 0 if it had none
	index        int               // the position in the heap; -1 while the lane is parked or empty
	parkedAt     time.Time
}

// head returns the handle of the lane's earliest job, or "" if the lane is empty.
func (l *lane) head() string {
	if len(l.handles) > 0 {
		return l.handles[0]
	}
	return l.firstOmitted
}

// backlog is the mover's bounded in-memory view of the jobs that are due. It does no I/O. It may list jobs that are
// already gone, which the mover finds out when it reads them.
type backlog struct {
	def    config.Queue
	lanes  map[address]*lane
	heads  []subjectHead // of every lane created so far
	ready  laneHeap
	parked []*lane // in the order of parking

	size      int       // the number of jobs, including omitted ones
	added     int       // handles added since the last trim
	oldest    time.Time // no job is due earlier than this
	listing   uint64
	turnCount uint64 // the number of the latest turn
}

func newBacklog(def config.Queue) *backlog {
	return &backlog{def: def, lanes: map[address]*lane{}}
}

// hasSameOrder reports whether the queue definition def orders due jobs in the same way as the backlog's own
// definition.
func (b *backlog) hasSameOrder(def config.Queue) bool {
	return def.Levels == b.def.Levels && def.DefaultPriority == b.def.DefaultPriority && def.KeysApart() == b.def.KeysApart()
}

// laneOf returns the lane that the delayed job d belongs to, and creates the lane if necessary.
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

// add inserts a due job into its lane. If the job lies beyond the handles that the lane stores, add only counts it.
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
	l.handles = slices.Insert(l.handles, i, strings.Clone(d.Handle)) // the clone lets the whole subject be freed
	b.size++
	b.fixHeap(l)
	if b.added++; b.added >= handleBudget {
		b.trim()
	}
}

// beginListing returns a function that adds the jobs of one new listing to the backlog. The listing's first job in each
// lane replaces that lane's previous contents.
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

// markForListing clears the lane of the job first, and records that job as the lane's earliest. The mover lists the
// lane's jobs when its turn comes.
func (b *backlog) markForListing(first names.Delayed) {
	l := b.laneOf(first)
	b.clearLane(l)
	l.firstOmitted = first.Handle
	b.fixHeap(l)
}

// clearLane removes all jobs from a lane. The lane keeps its tenant's place in the round robin.
func (b *backlog) clearLane(l *lane) {
	b.size -= len(l.handles) + l.omitted
	l.handles, l.firstOmitted, l.omitted = nil, "", 0
	b.fixHeap(l)
}

// releaseIfEmpty removes a lane from the backlog if it has no jobs.
func (b *backlog) releaseIfEmpty(l *lane) {
	if l.head() == "" {
		delete(b.lanes, l.address)
	}
}

// trim bounds memory by cutting each lane's stored handles to its share of handleBudget. The share is proportional to
// the lane's length, because the cost of listing the lane again is too.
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

// fixHeap updates the heap of ready lanes after l has changed. A lane is in the heap only while it has jobs and is not
// parked.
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
