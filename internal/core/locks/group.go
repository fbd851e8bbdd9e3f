package locks

import (
	"container/list"
	"iter"

	"github.com/fairlead/fairlead/internal/core/ordered"
)

// maxReadmittedOffers is the number of lock offers at which a reopened group stops getting its skipped wait lists back.
// A group starts one job at a time, so further offers would only have to be withdrawn when it closes again.
const maxReadmittedOffers = 8

// State says whether the jobs of a [Group], which are usually one tenant's jobs at one priority level, can start.
type State uint8

// The states of a group. Limited and Paused groups are called closed.
const (
	Open    State = iota
	Limited       // a limit holds the group back for now
	Paused        // the group is stopped until an operator resumes it
)

// Group is a set of jobs of one priority level that are scheduled together, usually those of one tenant. The table's
// owner creates groups, and the table tracks their blocked jobs. A nil group has no blocked jobs.
type Group struct {
	Level int
	Owner any

	blocked   int
	stopped   int // the blocked jobs whose limit is 0
	offers    ordered.Seqs
	contested list.List // its wait lists with an offer that other lists may want
	skipped   list.List // its wait lists that were skipped while it was closed, oldest first
	state     State
	changed   bool   // the group is listed in Table.changed
	starts    uint64 // how many of its jobs have started, with or without a lock

	reserved      *waitList // the wait list that has its reservation, or nil
	reservedUntil int64     // the value of Table.ticks at which the reservation ends

	awaited      *list.Element // its element in round.awaited; nil unless it has contested offers
	awaitedSince uint64        // the value of round.starts when the wait for this group began
}

// Blocked returns how many of the group's jobs are waiting for a lock. It does not count a job for which the lock is
// already being kept free.
func (g *Group) Blocked() int {
	if g == nil {
		return 0
	}
	return g.blocked - g.offers.Len()
}

// Contending is like [Group.Blocked], but leaves out the stopped jobs, whose limit is 0.
func (g *Group) Contending() int {
	if g == nil {
		return 0
	}
	return g.Blocked() - g.stopped
}

// NextOffer returns the sequence of the group's next job that has an offer, which means that its lock is being kept
// free for it. It considers only sequences greater than the given one, and returns 0 if there is no such job.
func (g *Group) NextOffer(after uint64) uint64 {
	if g == nil {
		return 0
	}
	return g.offers.Next(after)
}

// SetState records whether the jobs of a group (usually one tenant's jobs at one priority level) can start. If they
// cannot, the locks that were being kept free for the group are offered to other groups.
//
// Also call SetState each time that [Table.TakeChanged] returns the group. When a group can start again, only a few of
// its wait lists rejoin the competition for their locks at once. Each further call lets more of them rejoin, as the
// group uses the locks that it was offered.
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

// Upcoming yields the jobs of a group that wait for a lock and will probably start next. These are the jobs for which a
// lock is being kept free. Each is followed by the jobs behind it in its wait list, as far as the lock's limit on
// holders allows.
func (t *Table) Upcoming(g *Group) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if g == nil {
			return
		}
		for offer := range g.offers.All() {
			l := t.blocked.get(offer).waitList
			holders := l.lock.holders
			for seq := range l.jobs.All() {
				if holders >= int(t.blocked.get(seq).limit) {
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

// TakeChanged returns a group of jobs that the scheduler should look at again, or nil if there is none. A group is
// returned if its jobs that wait for locks, or the locks offered to them, have changed since it was last returned.
func (t *Table) TakeChanged() *Group {
	if len(t.changed) == 0 {
		return nil
	}
	g := t.changed[0]
	t.changed[0], t.changed = nil, t.changed[1:]
	g.changed = false
	return g
}
