package delays

import (
	"cmp"
	"iter"
	"time"

	"github.com/fairlead/fairlead/internal/base/heap"
	"github.com/fairlead/fairlead/internal/base/names"
)

// pick is a due job that was taken from the backlog, with the state that is needed to put it back.
type pick struct {
	names.Delayed
	lane         *lane
	previousTurn uint64 // the lane's lastTurn before the job was taken
}

// next returns the lane (one tenant's due jobs at one priority) from which the next job should be moved, or nil if no
// lane is ready. If that lane has no handles in memory, the caller must refill it first.
func (b *backlog) next() *lane {
	if len(b.ready) == 0 {
		return nil
	}
	return b.ready[0]
}

// take removes and returns the first job of a lane, and sends its tenant to the back of the round robin.
func (b *backlog) take(l *lane) pick {
	p := pick{Delayed: l.message(l.takeFirst()), lane: l, previousTurn: l.lastTurn}
	b.size--
	b.fixHeap(l)
	b.turnCount++
	b.setTurn(l, b.turnCount)
	return p
}

// putBack undoes [backlog.take] for a job that could not enter the queue, as happens when a full queue accepts only the
// first few jobs of a batch. It returns the job to the backlog, and restores its tenant's place in the round robin. To
// put several jobs back, use the reverse of the order in which they were taken.
func (b *backlog) putBack(p pick) {
	b.add(p.Delayed) // this recreates the lane if it was released
	b.setTurn(p.lane, p.previousTurn)
}

// setTurn records when a tenant last had its turn in the round robin between tenants. It stores the turn's number in
// every lane with the same tenant and priority level as l. It does nothing for a queue that serves jobs in arrival
// order.
func (b *backlog) setTurn(l *lane, turn uint64) {
	if !b.def.KeysApart() {
		return
	}
	for sibling := range b.siblings(l) {
		sibling.lastTurn = turn
		b.fixHeap(sibling)
	}
}

// siblings yields all lanes with the same tenant and priority level as l. There can be several, for two reasons.
// Overdue jobs that JetStream has not marked as due have their own lane. And at the default level, jobs that name the
// level are kept apart from jobs without a priority.
func (b *backlog) siblings(l *lane) iter.Seq[*lane] {
	return func(yield func(*lane) bool) {
		for _, k := range b.heads {
			if s := b.lanes[address{k, l.token}]; s != nil && s.level == l.level && !yield(s) {
				return
			}
		}
	}
}

// park makes the mover skip a lane (one tenant's due jobs at one priority) until unpark is called. It is used when the
// lane's jobs cannot enter the queue for now.
func (b *backlog) park(l *lane, now time.Time) {
	if l.parkedAt.IsZero() {
		l.parkedAt = now
		b.parked = append(b.parked, l)
		b.fixHeap(l)
	}
}

// unpark lets the mover pick jobs again from lanes that were parked because their jobs could not enter the queue. It
// unparks at most limit lanes, starting with the one that has waited longest. Lanes that were parked after the given
// time stay parked.
func (b *backlog) unpark(by time.Time, limit int) {
	for ; limit > 0 && len(b.parked) > 0 && !b.parked[0].parkedAt.After(by); limit-- {
		l := b.parked[0]
		b.parked = b.parked[1:]
		l.parkedAt = time.Time{}
		b.fixHeap(l)
	}
}

// laneHeap orders lanes by priority level, then by how long their tenant has waited for a turn, and then by the due
// time of their first job.
type laneHeap = []*lane

var laneOrder = heap.Order[*lane]{
	Less: func(a, b *lane) bool {
		return cmp.Or(cmp.Compare(a.level, b.level), cmp.Compare(a.lastTurn, b.lastTurn), cmp.Compare(a.head(), b.head())) < 0
	},
	Moved: func(x *lane, i int) { x.index = i },
}
