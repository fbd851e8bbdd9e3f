package locks

import (
	"container/list"
	"iter"

	"github.com/fairlead/fairlead/agent/internal/ordered"
)

// Group is jobs of one level that are scheduled together, usually a tenant's. The table's owner makes groups, and the table fills them.
// A nil group has no blocked jobs.
type Group struct {
	Level int
	Owner any

	blocked   int
	offers    ordered.Seqs
	contested list.List // its lines whose lock has had another line too
	closed    bool
	changed   bool // it is in Table.changed
}

// Blocked returns the number of the group's blocked jobs that have no offer.
func (g *Group) Blocked() int {
	if g == nil {
		return 0
	}
	return g.blocked - g.offers.Len()
}

// NextOffer returns the group's oldest job above a sequence that has an offer; 0 if there is none.
func (g *Group) NextOffer(after uint64) uint64 {
	if g == nil {
		return 0
	}
	return g.offers.Next(after)
}

// SetClosed says whether a limit or a pause keeps all of a group's jobs from starting. Its offers then go to other groups.
func (t *Table) SetClosed(g *Group, closed bool) {
	if g == nil || g.closed == closed {
		return
	}
	g.closed = closed
	for e := g.contested.Front(); e != nil; e = e.Next() {
		l := e.Value.(*line)
		t.followGroup(l)
		t.settle(l.lock)
	}
}

// Upcoming yields the jobs of a group that will probably start next: each one with an offer, and those behind it that fit as well.
func (t *Table) Upcoming(g *Group) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if g == nil {
			return
		}
		for offer := range g.offers.All() {
			l := t.blocked.get(offer).line
			holders := l.lock.holders
			for seq := range l.jobs.All() {
				if holders >= t.blocked.get(seq).limit {
					break
				}
				if holders++; !yield(seq) {
					return
				}
			}
		}
	}
}

func (t *Table) markChanged(g *Group) {
	if !g.changed {
		g.changed = true
		t.changed = append(t.changed, g)
	}
}

// TakeChanged returns a group whose offers or blocked jobs have changed since it was last returned; nil if there is none.
func (t *Table) TakeChanged() *Group {
	if len(t.changed) == 0 {
		return nil
	}
	g := t.changed[0]
	t.changed[0], t.changed = nil, t.changed[1:]
	g.changed = false
	return g
}
