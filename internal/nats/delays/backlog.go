package delays

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

const (
	// handleBudget is how many handles all lanes of a backlog keep together. Between two trims they can hold twice as
	// many.
	handleBudget = 32 << 10
	// minHandlesPerLane is how many handles a lane may keep, however small its share of the budget is.
	minHandlesPerLane = 16
)

// subjectHead holds the two tokens that precede the tenant in a delayed job's subject: the job's state (scheduled or
// due) and its priority.
type subjectHead struct {
	due   bool
	class string
}

// address is a delayed job's subject without the last token, which is the job's handle. The mover's backlog keeps the
// due jobs with the same address together in one lane.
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

// lane lists the due jobs of one tenant that have the same priority and the same state (scheduled or due) in their
// subjects. To bound memory, it stores the handles of the earliest jobs and only counts the rest.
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

// backlog is an in-memory list, of bounded size, of the delayed jobs that are due and wait to be moved into their
// queue. It does no I/O. It can include jobs that are already gone, which the mover finds out when it reads them.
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

// add inserts a due job into its lane, the list for its tenant and priority. A long lane stores only the handles of its
// earliest jobs. If the new job is later than those, add only counts it.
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

// beginListing prepares the backlog for a fresh list of delayed jobs from the server. It returns a function to call for
// each listed job. When that function first sees a job of a lane (one tenant's jobs at one priority), it discards the
// lane's previous contents.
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

// markForListing makes the mover reload a lane (one tenant's due jobs at one priority) from the server when the lane's
// turn comes. It empties the lane to which the given job belongs, and records that job as the lane's earliest.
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

// trim bounds the backlog's memory by dropping the latest handles from long lanes. A lane holds one tenant's due jobs
// at one priority. Each lane keeps a part of handleBudget that is proportional to its length, because a longer lane is
// more expensive to reload from the server.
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

// fixHeap updates the position of a changed lane in the heap from which the next job is picked. A lane is in the heap
// only while it has jobs and is not parked. A lane is parked when its jobs cannot enter the queue for now.
func (b *backlog) fixHeap(l *lane) {
	switch ready := l.head() != "" && l.parkedAt.IsZero(); {
	case ready && l.index < 0:
		laneOrder.Push(&b.ready, l)
	case ready:
		laneOrder.Fix(b.ready, l.index)
	case l.index >= 0:
		laneOrder.Remove(&b.ready, l.index)
	}
}
