package locks

import (
	"strings"

	"github.com/fairlead/fairlead/agent/internal/ordered"
)

// Job is a job that needs a lock and does not hold it yet.
type Job struct {
	Seq   uint64
	Lock  string
	Limit int
	Key   string // its tenant
	Group *Group
}

// Table is the locks of one queue. Make one with [New].
type Table struct {
	locks     map[string]*lock // those that have holders or lines
	holders   ordered.Set      // tagged with the id of the lock
	waitLists map[waitListKey]*waitList
	blocked   blockedJobs
	changed   []*Group // see TakeChanged
	serial    int64    // the latest id or turn

	guard    int                  // the queue's starvation guard; 0 is none
	heldBack func(level int) bool // see New

	rounds       []round     // by level
	ticks        int64       // see Tick
	reservations ordered.Set // the offers that are reserved, tagged with the tick at which that ends
}

// lock is one name.
type lock struct {
	name    string
	id      int64
	holders int
	waiters *waiters // nil if it has no lines
}

// New returns a table without holders, for a queue's number of levels and its starvation guard. heldBack reports whether a level
// cannot start a job now, even in a turn that the guard gives it. Only a guard needs it.
func New(levels, guard int, heldBack func(level int) bool) *Table {
	return &Table{
		locks: map[string]*lock{}, waitLists: map[waitListKey]*waitList{}, blocked: blockedJobs{blocks: map[int64][]jobBitmap{}},
		guard: guard, heldBack: heldBack, rounds: make([]round, levels),
	}
}

func (t *Table) nextSerial() int64 {
	t.serial++
	return t.serial
}

// Intern returns a copy of a lock's name that is cheap to keep. The original may be a slice of a message's headers. While a lock is in
// use, every call returns the same copy.
func (t *Table) Intern(name string) string {
	if k := t.locks[name]; k != nil {
		return k.name
	}
	return strings.Clone(name)
}

// lockNamed finds or adds a lock. It keeps the name of a new lock as it is.
func (t *Table) lockNamed(name string) *lock {
	k := t.locks[name]
	if k == nil {
		k = &lock{name: name, id: t.nextSerial()}
		t.locks[k.name] = k
	}
	return k
}

// Hold makes a job a holder. If the job was blocked, its tenant has had its turn. The table keeps the name; see [Table.Intern].
func (t *Table) Hold(seq uint64, name string) {
	k := t.lockNamed(name)
	k.holders++
	t.holders.Add(ordered.Entry{Tag: k.id, Seq: seq})
	t.unblock(seq, true)
}

// Free removes a holder, which is a job of a level.
func (t *Table) Free(seq uint64, name string, level int) {
	k := t.locks[name]
	k.holders--
	k.waiters.countHolder(level)
	t.holders.Remove(ordered.Entry{Tag: k.id, Seq: seq})
	t.updateOffers(k)
}

// MayStart reports whether a job may take its lock now. It changes nothing.
func (t *Table) MayStart(j Job) bool {
	k := t.locks[j.Lock]
	switch {
	case k == nil:
		return true
	case k.waiters == nil:
		return k.holders < j.Limit
	}
	own := t.waitLists[waitListKey{k, j.Group, j.Key}]
	switch {
	case own != nil && own.first() < j.Seq:
		return false
	case own != nil && own.first() == j.Seq && own == k.waiters.promoted:
		return k.holders < j.Limit
	case own != nil && own.first() == j.Seq && own.offer != 0: // the other offers of its level have left room for it
		return k.holders+k.waiters.offersAbove(j.Group.Level) < j.Limit
	}
	return k.hasCapacity(j.Group.Level, j.Limit)
}

// Block has a job wait for its lock. A job that is blocked already loses its offer, and keeps its place.
func (t *Table) Block(j Job) {
	k := t.lockNamed(t.Intern(j.Lock))
	l := t.waitListOf(k, j)
	t.detach(l)
	if !t.IsBlocked(j.Seq) {
		t.blocked.add(j.Seq, blockedJob{l, j.Limit})
		l.jobs.Add(j.Seq)
		l.group.blocked++
		k.waiters.blocked++
	}
	t.attach(l)
	t.updateOffers(k)
}

// Forget removes a job that no longer waits, if it is blocked.
func (t *Table) Forget(seq uint64) { t.unblock(seq, false) }

func (t *Table) unblock(seq uint64, hadTurn bool) {
	l := t.blocked.get(seq).waitList
	if l == nil {
		return
	}
	t.detach(l)
	t.blocked.remove(seq)
	l.jobs.Remove(seq)
	l.group.blocked--
	l.lock.waiters.blocked--
	t.markChanged(l.group)
	if hadTurn {
		t.takeTurn(l)
	}
	if l.jobs.Len() == 0 {
		t.dropWaitList(l)
	} else {
		t.attach(l)
	}
	t.updateOffers(l.lock)
}

// Blocked returns the number of blocked jobs, those with an offer included.
func (t *Table) Blocked() int { return t.blocked.size }

// IsBlocked reports whether a job waits for its lock, with or without an offer.
func (t *Table) IsBlocked(seq uint64) bool { return t.blocked.get(seq).waitList != nil }

// HasOffer reports whether a job is blocked and has an offer.
func (t *Table) HasOffer(seq uint64) bool {
	l := t.blocked.get(seq).waitList
	return l != nil && l.offer == seq
}

// GroupOf returns the group of a blocked job; nil for any other job.
func (t *Table) GroupOf(seq uint64) *Group {
	if l := t.blocked.get(seq).waitList; l != nil {
		return l.group
	}
	return nil
}

// Use describes one lock.
type Use struct {
	Holders int
	Oldest  uint64 // the sequence of the oldest holder; 0 if there is none
	Blocked int    // jobs that are known to wait for it
}

// UseOf describes a lock, which need not be in use.
func (t *Table) UseOf(name string) (u Use) {
	k := t.locks[name]
	if k == nil {
		return u
	}
	u.Holders, u.Oldest = k.holders, t.holders.Next(0, k.id)
	if k.waiters != nil {
		u.Blocked = k.waiters.blocked
	}
	return u
}
