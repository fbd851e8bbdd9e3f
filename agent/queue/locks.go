package queue

import (
	"container/list"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/backlog"
	"github.com/fairlead/fairlead/agent/internal/core/container/ordered"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/internal/core/locks"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

const (
	// scanWindow is how many small jobs in a row may be found blocked on locks before their share lets other tenants go
	// first. Each scanUnit bytes of a job count as one more job.
	scanWindow = backlog.Window
	scanUnit   = 2 << 10
	// maxConcurrentScans limits how many shares read ahead at the same time in search of a job that is not blocked.
	maxConcurrentScans = 32
)

// LockGate keeps jobs from starting while other jobs hold their locks. Package locks has the rules. The gate connects
// those rules to the journal, which records the holders, and to the backlog and the job table, which keep the blocked
// jobs.
//
// A lock is named in a job's headers, so a blocked job is found only when its turn comes. A tenant may have very many
// blocked jobs in a row to scan through. After a window of them, the tenant gives up its turn whenever its next job is
// still being read. It continues once that job has been read, and another tenant has started a job or no other tenant
// has work.
type LockGate struct {
	def     *config.Queue
	state   *journal.State
	jobs    *jobs.Table
	rereads *rereads
	backlog *backlog.Backlog // reset replaces this field and table
	table   *locks.Table

	newest    uint64       // the newest message that may need a lock; 0 if there is none
	unstarted ordered.Seqs // jobs that were postponed before their first start
	scanned   int          // blocked jobs found since the last time no scan was active, weighted by size
	scanning  list.List    // the shares that have given up their turn while they scan
}

// Locks returns the gate that enforces the locks of the queue's jobs.
func (q *Queue) Locks() *LockGate { return &q.locks }

// refreshLockOffers refreshes every share for which a freed lock was offered or withdrawn. The refresh is deferred to
// this call, because a lock can become free in the middle of a change to another share.
func (q *Queue) refreshLockOffers() {
	for g := q.locks.table.TakeChanged(); g != nil; g = q.locks.table.TakeChanged() {
		if s := g.Owner.(*share); q.shares[shareKey{s.level, s.key}] == s {
			q.refresh(s)
		}
	}
}

// lockState returns the state to report to the lock table for a share: able to use a lock, held back by a limit, or
// paused. A lock may wait for a limited share, but not for a paused one. open says that no limit holds the share back.
func (q *Queue) lockState(s *share, open bool) locks.State {
	switch {
	case open:
		return locks.Open
	case s.locks != nil && q.isKeyPaused(s.key):
		return locks.Paused
	}
	return locks.Limited
}

// resumeScan puts one share back into the scheduler that gave up its turn while scanning past blocked jobs, and can now
// continue. It reports whether there was such a share.
func (q *Queue) resumeScan() bool {
	s := q.locks.takeScan()
	if s != nil {
		q.refresh(s)
	}
	return s != nil
}

// reset switches to the new backlog b. It forgets all blocked jobs, and reloads the lock holders from the journal's
// state.
func (g *LockGate) reset(b *backlog.Backlog) {
	g.backlog, g.table, g.unstarted, g.scanned = b, locks.New(g.def.Levels, g.def.StarvationGuard, g.isHeldByHeadroom), ordered.Seqs{}, 0
	g.scanning.Init()
	for _, seq := range slices.Sorted(maps.Keys(g.state.Locks)) {
		g.table.Hold(seq, g.state.Locks[seq])
	}
}

// isHeldByHeadroom reports whether jobs of the given level cannot start, because the levels below the highest already
// use every slot that is not reserved as headroom.
func (g *LockGate) isHeldByHeadroom(level int) bool {
	limits := &g.def.Limits
	return level > 0 && limits.Headroom > 0 && g.jobs.InFlight()-g.jobs.Level(0).InFlight() >= limits.InFlight-limits.Headroom
}

// Expect tells the gate that messages up to and including seq may need locks.
func (g *LockGate) Expect(seq uint64) { g.newest = max(g.newest, seq) }

// noteMessage records that locks are in use if m, which the leader has read or was notified of, names a lock.
func (g *LockGate) noteMessage(m *Message) {
	if m.Lock != "" {
		g.Expect(m.Seq)
	}
}

// InUse reports whether any unfinished job may have a lock.
func (g *LockGate) InUse() bool {
	if len(g.state.Locks)+g.table.Blocked() > 0 || g.mayBePostponed() {
		return true
	}
	mayWait := func(c *backlog.Class) bool { return g.backlog.Begin(c) <= g.newest }
	return g.newest > 0 && (!g.backlog.Listed() || g.backlog.Known() < g.newest || slices.ContainsFunc(g.backlog.Classes(), mayWait))
}

// mayBePostponed reports whether the job table may hold a job that has yet to take its lock, because the job was
// delayed or isolated before its first start.
func (g *LockGate) mayBePostponed() bool {
	return g.newest > 0 && (g.jobs.Loading() || g.unstarted.Len() > 0 && g.unstarted.Next(0) <= g.newest)
}

// awaitsFirstStart reports whether the postponed job seq has never run, and holds no lock.
func (g *LockGate) awaitsFirstStart(seq uint64) bool {
	b := g.state.Back[seq]
	return b.Attempt == 0 && b.From.Boot == "" && g.state.Locks[seq] == ""
}

// trackUnstarted adds job seq to the set of postponed jobs that have never run, or removes it, according to its new
// state. Call it after a job has changed or was loaded into the job table.
func (g *LockGate) trackUnstarted(seq uint64, state jobs.State) {
	switch unstarted := (state == jobs.Ready || state == jobs.BackingOff) && g.awaitsFirstStart(seq); {
	case unstarted == g.unstarted.Has(seq):
	case unstarted:
		g.unstarted.Add(seq)
	default:
		g.unstarted.Remove(seq)
	}
}

// neededLock returns the name of the lock that m must take before it starts, or "" if it needs none or already holds
// it.
func (g *LockGate) neededLock(m *Message) string {
	if m.Lock == "" || g.state.Locks[m.Seq] != "" {
		return ""
	}
	return m.Lock
}

// nameToHold returns the name of the lock that m takes as it starts, or "". The name is interned, because the journal's
// state and the lock table keep it until the job ends.
func (g *LockGate) nameToHold(m *Message) string { return g.table.Intern(g.neededLock(m)) }

// jobOf describes m for the lock table. It creates the share's group in that table on first use.
func (g *LockGate) jobOf(s *share, m *Message) locks.Job {
	if s.locks == nil {
		s.locks = &locks.Group{Level: s.level, Owner: s}
	}
	return locks.Job{Seq: m.Seq, Lock: m.Lock, Limit: max(m.LockLimit, 1), Key: AddressOf(g.def, m.Line).Key, Group: s.locks}
}

// mayTake reports whether a job that needs a lock may take it now.
func (g *LockGate) mayTake(s *share, m *Message) bool {
	if !g.table.MayStart(g.jobOf(s, m)) {
		return false
	}
	if !g.jobs.IsReady(m.Seq) {
		return true
	}
	// A postponed job is considered before the backlog. Under a new leader, the backlog can still hold older jobs that
	// need the same lock. An isolated job is also considered before jobs whose delay has just ended. The job must not
	// overtake either kind.
	returned := s.firstReturned()
	return !s.mayHaveOlder(m.Seq) && (returned == 0 || returned >= m.Seq)
}

// keepPlace adds a job that waits to run alone to its lock's wait list, unless it is already there.
func (g *LockGate) keepPlace(s *share, m *Message) {
	if !g.table.IsBlocked(m.Seq) {
		g.table.Block(g.jobOf(s, m))
	}
}

// block sets m, the share's next job, aside if it cannot take its lock now, and reports whether it did. The caller must
// then refresh the share.
func (g *LockGate) block(s *share, m *Message) bool {
	if g.neededLock(m) == "" || g.mayTake(s, m) {
		return false
	}
	switch {
	case g.jobs.IsReady(m.Seq):
		g.jobs.Park(m.Seq)
	case g.table.IsBlocked(m.Seq): // another job has taken the lock that was offered to this one
	default:
		g.backlog.SetAside(s.firstLine())
		g.scanned += 1 + m.Size/scanUnit
		s.blockedLast = true
	}
	g.rereads.drop(m.Seq)
	g.table.Block(g.jobOf(s, m))
	return true
}

// syncJob updates the lock table after a journal operation on job seq, which may have taken or freed a lock. before and
// heldBefore are the job and its lock before the operation, and state is the job's new state.
func (g *LockGate) syncJob(seq uint64, before *jobs.Job, heldBefore string, state jobs.State) {
	g.trackUnstarted(seq, state)
	switch holds := g.state.Locks[seq]; {
	case holds == heldBefore && state == jobs.Ready: // a job keeps its place in the wait list when only its isolation changes
	case holds == heldBefore:
		g.table.Forget(seq)
	case heldBefore == "":
		g.table.Hold(seq, holds)
	default:
		g.table.Release(seq, heldBefore, before.Group.Level)
	}
}

// dropLost forgets the blocked job seq, because the stream no longer has it. It does nothing if the job is not blocked
// on a lock.
func (g *LockGate) dropLost(seq uint64) {
	if group := g.table.GroupOf(seq); group != nil {
		for _, l := range group.Owner.(*share).lines {
			l.DropAside(seq)
		}
		g.rereads.drop(seq)
		g.table.Forget(seq)
	}
}

// dropLostBelow forgets one batch of the blocked jobs below first, the stream's first sequence. It reports whether none
// is left.
func (g *LockGate) dropLostBelow(first uint64) bool {
	left := maxPerStep
	for level := range g.def.Levels {
		for seq := g.backlog.NextAside(level, 0); seq != 0 && seq < first && left > 0; seq = g.backlog.NextAside(level, seq) {
			g.dropLost(seq)
			left--
		}
	}
	return left > 0
}

// tick does the gate's periodic work. Call it once a second.
func (g *LockGate) tick() {
	g.table.Tick()
	g.dropPayloads()
}

// dropPayloads frees the messages of blocked jobs that were read again but have no offer of a lock. It skips a round if
// an eviction has recently needed such messages.
func (g *LockGate) dropPayloads() {
	r := g.rereads
	if r.evicting || g.table.Blocked() == 0 {
		r.evicting = false
		return
	}
	for seq, m := range r.fetched { // order does not matter: the entries are independent
		if m != readPending && g.table.IsBlocked(seq) && !g.table.HasOffer(seq) {
			r.drop(seq)
		}
	}
}

// noteStart tells the lock table that the share has started a job. waiting is the number of shares with work in its
// level. The table counts twice that many starts as a full round of turns, which allows for a share that has only just
// had its turn.
func (g *LockGate) noteStart(s *share, waiting int) {
	g.table.RecordStart(s.locks, s.level, 2*waiting)
	s.blockedLast = false
	if g.scanning.Len() == 0 {
		g.scanned = 0
	}
}

// updateYielding decides whether a share that is scanning past blocked jobs should give up its turn until its next job
// is read. It adds the share to the list of scanning shares or removes it, and returns the decision. ready says that
// the share has a job for its turn.
func (g *LockGate) updateYielding(s *share, ready bool) bool {
	yields := ready && s.blockedLast && g.scanned >= scanWindow && s.toReread() == 0 && (s.scanning != nil || s.firstLine().Buffered() == 0)
	switch {
	case yields && s.scanning == nil:
		s.scanning = g.scanning.PushBack(s)
	case !yields && s.scanning != nil:
		g.scanning.Remove(s.scanning)
		s.scanning = nil
	}
	return yields
}

// scans iterates over the first maxConcurrentScans shares that have given up their turn, each with the backlog line of
// its next job. The line is nil if the share has no more jobs.
func (g *LockGate) scans(yield func(*share, *backlog.Subject) bool) {
	for e, n := g.scanning.Front(), 0; e != nil && n < maxConcurrentScans; e, n = e.Next(), n+1 {
		if s := e.Value.(*share); !yield(s, s.firstLine()) {
			return
		}
	}
}

// takeScan removes and returns a share that gave up its turn while scanning past blocked jobs, and can now continue. It
// returns nil if there is none. The caller must refresh the share.
func (g *LockGate) takeScan() *share {
	for s, l := range g.scans {
		if l == nil || l.Buffered() > 0 {
			g.scanning.Remove(s.scanning)
			s.scanning = nil
			return s
		}
	}
	return nil
}

// firstScanning returns the first share that gave up its turn while scanning past blocked jobs, or nil if there is
// none.
func (g *LockGate) firstScanning() *share {
	if e := g.scanning.Front(); e != nil {
		return e.Value.(*share)
	}
	return nil
}

// readScans asks the backlog to read the next jobs of the shares that gave up their turn while scanning past blocked
// jobs.
func (g *LockGate) readScans() {
	for _, l := range g.scans {
		if l != nil && l.Buffered() == 0 {
			g.backlog.ReadNow(l)
		}
	}
}

// HeldBack returns a status entry that explains why the waiting job m cannot take its lock. It returns nil if the job
// needs no lock, holds it, or could take it. HeldBack changes nothing.
func (g *LockGate) HeldBack(m *Message) *Held {
	if g.neededLock(m) == "" || g.table.HasOffer(m.Seq) {
		return nil
	}
	use, limit := g.table.UseOf(m.Lock), max(m.LockLimit, 1)
	why := fmt.Sprintf("job %d holds the lock %q", use.Oldest, m.Lock)
	switch {
	case use.Holders < limit && !g.table.IsBlocked(m.Seq):
		return nil
	case use.Holders < limit:
		why = fmt.Sprintf("another job gets the lock %q first", m.Lock)
	case use.Holders > 1:
		why = fmt.Sprintf("job %d and %s more hold the lock %q", use.Oldest, formatCount(use.Holders-1), m.Lock)
	}
	return explain(Held{Waiting: max(use.Blocked, 1), Because: api.HeldByLock, Limit: limit, Lock: m.Lock, Holder: use.Oldest}, why)
}
