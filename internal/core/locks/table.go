package locks

import (
	"math"
	"strings"

	"github.com/fairlead/fairlead/internal/core/ordered"
)

// Job is a job that needs a lock and does not hold it yet.
type Job struct {
	Seq   uint64
	Lock  string
	Limit int    // with 0, the job is stopped: neither it nor a later job of its wait list gets an offer
	Stop  Stop   // why it is stopped
	Key   string // its tenant
	Group *Group
}

// Stop is a number by which the table's owner tells apart its reasons to stop jobs.
type Stop int32

// stopKey selects stopped jobs for counting. Without a group, it selects those of all tenants.
type stopKey struct {
	stop  Stop
	group *Group
	key   string
}

// Table tracks the holders and waiters of all job locks in one queue. Create it with [New].
type Table struct {
	locks     map[string]*lock // the locks that have holders or wait lists, by name
	holders   ordered.Set      // the holders' sequences, tagged with the id of their lock
	waitLists map[waitListKey]*waitList
	blocked   blockedJobs
	stopped   int // the blocked jobs whose limit is 0
	stops     map[stopKey]int
	changed   []*Group // see TakeChanged
	serial    int64    // the last number assigned as a lock's id or a wait list's turn

	guard    int                  // the queue's starvation guard setting; 0 turns it off
	heldBack func(level int) bool // see New

	rounds       []round     // indexed by level
	ticks        int64       // see Tick
	reservations ordered.Set // the reserved offers, tagged with the tick at which they expire
}

// lock is the state of one named job lock.
type lock struct {
	name    string
	id      int64
	holders int
	waiters *waiters // nil if it has no wait lists
}

// New returns an empty table for a queue with the given number of priority levels.
//
// The second argument is the queue's starvation guard setting, which limits how long higher levels can go ahead of a
// lower one. 0 turns the guard off. The heldBack callback reports whether a level is unable to start a job now, even if
// the guard gives it a turn. The callback is needed only if the guard is on.
func New(levels, guard int, heldBack func(level int) bool) *Table {
	return &Table{
		locks: map[string]*lock{}, waitLists: map[waitListKey]*waitList{}, blocked: blockedJobs{blocks: map[int64][]jobBitmap{}},
		guard: guard, heldBack: heldBack, rounds: make([]round, levels), stops: map[stopKey]int{},
	}
}

func (t *Table) nextSerial() int64 {
	t.serial++
	return t.serial
}

// Intern returns a copy of a lock's name that is cheap to keep. The original string could be a slice of a message's
// headers, and keeping it would keep all those headers in memory. While a lock is in use, every call returns the same
// copy.
func (t *Table) Intern(name string) string {
	if k := t.locks[name]; k != nil {
		return k.name
	}
	return strings.Clone(name)
}

// lockNamed returns the lock with the given name, and creates it if necessary. It retains name without copying it.
func (t *Table) lockNamed(name string) *lock {
	k := t.locks[name]
	if k == nil {
		k = &lock{name: name, id: t.nextSerial()}
		t.locks[k.name] = k
	}
	return k
}

// Hold records that the job with the given sequence has taken the named lock. If the job was waiting for the lock, its
// tenant's wait list moves behind the lists of the other tenants. The table keeps the name without copying it, so pass
// the result of [Table.Intern].
func (t *Table) Hold(seq uint64, name string) {
	k := t.lockNamed(name)
	k.holders++
	t.holders.Add(ordered.Entry{Tag: k.id, Seq: seq})
	t.unblock(seq, true)
}

// Release releases the named lock that the job seq holds, and offers it to waiting jobs. level is the job's priority
// level.
func (t *Table) Release(seq uint64, name string, level int) {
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
	// The job has an offer, and the other offers of its level have left capacity for it.
	case own != nil && own.first() == j.Seq && own.offer != 0:
		return k.holders+k.waiters.offersAbove(j.Group.Level) < j.Limit
	}
	return k.hasCapacity(j.Group.Level, j.Limit)
}

// Block adds a job to the wait list of its lock. If the job is already in the list, it keeps its place, but the lock is
// no longer kept free for it.
func (t *Table) Block(j Job) {
	k := t.lockNamed(t.Intern(j.Lock))
	l := t.waitListOf(k, j)
	t.detach(l)
	if !t.IsBlocked(j.Seq) {
		t.blocked.add(j.Seq, blockedJob{l, int32(min(j.Limit, math.MaxInt32)), j.Stop})
		l.jobs.Add(j.Seq)
		l.group.blocked++
		k.waiters.blocked++
		t.countStopped(j.Seq, 1)
	}
	t.attach(l)
	t.updateOffers(k)
}

// Forget removes the job seq from its lock's wait list, because it no longer needs the lock. It does nothing if the job
// is not blocked.
func (t *Table) Forget(seq uint64) { t.unblock(seq, false) }

// unblock removes a job from the wait list of its lock, if it is in one. hadTurn is true if the job leaves because it
// has taken the lock. Its list then moves behind the other tenants' lists.
func (t *Table) unblock(seq uint64, hadTurn bool) {
	l := t.blocked.get(seq).waitList
	if l == nil {
		return
	}
	t.detach(l)
	t.countStopped(seq, -1)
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

// countStopped adds n to the counts of stopped jobs, if the blocked job seq is one.
func (t *Table) countStopped(seq uint64, n int) {
	if j := t.blocked.get(seq); j.limit == 0 {
		t.stopped += n
		j.waitList.group.stopped += n
		for _, key := range []stopKey{{stop: j.stop}, {j.stop, j.waitList.group, j.waitList.key}} {
			if t.stops[key] += n; t.stops[key] == 0 {
				delete(t.stops, key)
			}
		}
	}
}

// Stopped returns the number of jobs that are stopped for the given reason.
func (t *Table) Stopped(stop Stop) int { return t.stops[stopKey{stop: stop}] }

// IsContending reports whether the job seq waits for its lock, and is not stopped.
func (t *Table) IsContending(seq uint64) bool {
	return t.IsBlocked(seq) && t.blocked.get(seq).stop == 0
}

// StoppedOf is like [Table.Stopped], but counts only one tenant's jobs in one group, which may be nil.
func (t *Table) StoppedOf(stop Stop, g *Group, key string) int {
	if g == nil {
		return 0
	}
	return t.stops[stopKey{stop, g, key}]
}

// Blocked returns the number of jobs that wait for a lock, including jobs that have been offered their lock.
func (t *Table) Blocked() int { return t.blocked.size }

// Contending is like [Table.Blocked], but leaves out the stopped jobs, whose limit is 0.
func (t *Table) Contending() int { return t.blocked.size - t.stopped }

// IsBlocked reports whether the job seq waits for its lock, even if the lock has already been offered to it.
func (t *Table) IsBlocked(seq uint64) bool { return t.blocked.get(seq).waitList != nil }

// HasOffer reports whether the job with the given sequence is waiting for a lock that is now being kept free for it.
func (t *Table) HasOffer(seq uint64) bool {
	l := t.blocked.get(seq).waitList
	return l != nil && l.offer == seq
}

// GroupOf returns the [Group] of a job that is waiting for a lock, or nil if the job is not waiting for one.
func (t *Table) GroupOf(seq uint64) *Group {
	if l := t.blocked.get(seq).waitList; l != nil {
		return l.group
	}
	return nil
}

// Use summarizes the holders and waiters of one lock.
type Use struct {
	Holders int
	Oldest  uint64 // the sequence of the oldest holder; 0 if there is none
	Blocked int    // the number of jobs that are known to wait for the lock
}

// UseOf returns the holders and waiters of the named lock. It returns the zero value if the lock is not in use.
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
