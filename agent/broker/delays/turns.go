package delays

import (
	"cmp"
	"iter"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
)

// pick is a message that was taken from the backlog.
type pick struct {
	names.Delayed
	lane         *lane
	previousTurn uint64 // the line's turn until then
}

// next returns the line whose turn it is, or nil. If it holds no handle, it has to be listed again.
func (b *backlog) next() *lane {
	if len(b.ready) == 0 {
		return nil
	}
	return b.ready[0]
}

// take removes the first message of a line, which uses up its tenant's turn.
func (b *backlog) take(l *lane) pick {
	p := pick{Delayed: l.message(l.takeFirst()), lane: l, previousTurn: l.lastTurn}
	b.size--
	b.fixHeap(l)
	b.turnCount++
	b.setTurn(l, b.turnCount)
	return p
}

// putBack undoes take, turn included: a full queue accepts only the first few of a batch. Give several back in reverse order.
func (b *backlog) putBack(p pick) {
	b.add(p.Delayed) // this makes its line again, if that was released
	b.setTurn(p.lane, p.previousTurn)
}

// setTurn records a tenant's last turn. A queue that serves in arrival order has no turns.
func (b *backlog) setTurn(l *lane, turn uint64) {
	if !b.def.KeysApart() {
		return
	}
	for sibling := range b.siblings(l) {
		sibling.lastTurn = turn
		b.fixHeap(sibling)
	}
}

// siblings yields the lines of a tenant at one level. There can be several: a message names the default level, or none.
func (b *backlog) siblings(l *lane) iter.Seq[*lane] {
	return func(yield func(*lane) bool) {
		for _, k := range b.heads {
			if s := b.lanes[address{k, l.token}]; s != nil && s.level == l.level && !yield(s) {
				return
			}
		}
	}
}

// park sets aside a line that cannot enter the queue now.
func (b *backlog) park(l *lane, now time.Time) {
	if l.parkedAt.IsZero() {
		l.parkedAt = now
		b.parked = append(b.parked, l)
		b.fixHeap(l)
	}
}

// unpark brings back at most so many lines that were parked by a time, the longest parked first.
func (b *backlog) unpark(by time.Time, limit int) {
	for ; limit > 0 && len(b.parked) > 0 && !b.parked[0].parkedAt.After(by); limit-- {
		l := b.parked[0]
		b.parked = b.parked[1:]
		l.parkedAt = time.Time{}
		b.fixHeap(l)
	}
}

// laneHeap orders lines by level, then by how long their tenant has waited for a turn, then by the time of their first message.
type laneHeap []*lane

func (h laneHeap) Len() int { return len(h) }

func (h laneHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	return cmp.Or(cmp.Compare(a.level, b.level), cmp.Compare(a.lastTurn, b.lastTurn), cmp.Compare(a.head(), b.head())) < 0
}

func (h laneHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *laneHeap) Push(x any) {
	l := x.(*lane)
	l.index = len(*h)
	*h = append(*h, l)
}

func (h *laneHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last], l.index = nil, -1
	*h = (*h)[:last]
	return l
}
