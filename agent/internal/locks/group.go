package locks

import (
	"container/list"
	"iter"

	"github.com/fairlead/fairlead/agent/internal/ordered"
)

// maxReadmittedOffers is how many offers an open group needs before its passed-over lines stop coming back. A group starts one job at a time, so
// more offers would only have to be withdrawn when it closes again.
const maxReadmittedOffers = 8

// State says whether the jobs of a group can start.
type State uint8

// The states of a group. Limited and Paused groups are called closed.
const (
	Open    State = iota
	Limited       // a limit holds it back, and will let it go on by itself
	Paused        // only an operator lets it go on
)

// Group is jobs of one level that are scheduled together, usually a tenant's. The table's owner makes groups, and the table fills them.
// A nil group has no blocked jobs.
type Group struct {
	Level int
	Owner any

	blocked   int
	offers    ordered.Seqs
	contested list.List // its lines that have an offer of a contested lock
	skipped   list.List // its lines that were passed over while it was closed, the oldest first
	state     State
	changed   bool   // it is in Table.changed
	starts    uint64 // of its jobs, with or without a lock

	reserved      *waitList // nil if it has no reservation
	reservedUntil int64     // in Table.ticks

	awaited      *list.Element // its place in round.awaited; nil unless it has contested offers
	awaitedSince uint64        // in round.starts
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

// SetState says whether a group's jobs can start. The offers of a closed group go to other groups. Call it also when
// [Table.TakeChanged] has returned the group, so that its passed-over lines come back as its offers are used up.
func (t *Table) SetState(g *Group, state State) {
	if g == nil {
		return
	}
	if g.state != state {
		g.state = state
		for e := g.contested.Front(); e != nil && state != Open; {
			l := e.Value.(*waitList)
			e = e.Next()
			t.skipIfClosed(l)
			t.updateOffers(l.lock)
		}
	}
	for state == Open && g.skipped.Len() > 0 && g.offers.Len() < maxReadmittedOffers {
		l := g.skipped.Front().Value.(*waitList)
		t.detach(l)
		t.attach(l)
		t.updateOffers(l.lock)
	}
}

// Upcoming yields the jobs of a group that will probably start next: each one with an offer, and those behind it that fit as well.
func (t *Table) Upcoming(g *Group) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if g == nil {
			return
		}
		for offer := range g.offers.All() {
			l := t.blocked.get(offer).waitList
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
