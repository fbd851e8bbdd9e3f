package queue

import (
	"container/list"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/locks"
)

const (
	// scanWindow is how many small jobs in a row may be found blocked on locks before their share lets other tenants go
	// first. Each scanUnit bytes of a job count as one more job.
	scanWindow = backlog.Window
	scanUnit   = 2 << 10
	// maxConcurrentScans limits how many shares read ahead at the same time in search of a job that is not blocked.
	maxConcurrentScans = 32
)

// LockGate keeps a job from starting while other jobs hold the lock that it needs. Package locks has the rules. The
// gate connects those rules to the journal, which records the holders, and to the backlog and the job table, which
// store the blocked jobs.
//
// A job names its lock in its headers, so the gate learns that a job is blocked only when the job's turn comes. A
// tenant can have a very long run of blocked jobs, and reading through them must not stall other tenants. So after
// scanWindow blocked jobs, or fewer if they are large, the tenant gives up its turn whenever its next job is still
// being read. The tenant continues once that job has been read, provided that another tenant has started a job or that
// no other tenant has work.
type LockGate struct {
	def     *config.Queue
	state   *journal.State
	jobs    *jobs.Table
	rereads *rereads
	backlog *backlog.Backlog // reset replaces this field and table
	table   *locks.Table

	pausedKinds map[string]locks.Stop // see kinds.go
	lastStop    locks.Stop            // the number of the kind that was paused last

	scanned  int       // blocked jobs found since the last time no scan was active, weighted by size
	scanning list.List // the shares that have given up their turn while they scan
}

// Locks returns the gate that enforces the locks of the queue's jobs.
func (q *Queue) Locks() *LockGate { return &q.locks }

// refreshLockOffers updates the scheduler after freed locks were offered to blocked jobs, or such offers were
// withdrawn. It refreshes each affected share (one tenant's jobs at one priority level). The refresh is deferred to
// this call, because a lock can become free in the middle of a change to another share.
func (q *Queue) refreshLockOffers() {
	for g := q.locks.table.TakeChanged(); g != nil; g = q.locks.table.TakeChanged() {
		if s := g.Owner.(*share); q.shares[shareKey{s.level, s.key}] == s {
			q.refresh(s)
		}
	}
}

// lockState tells the lock table whether a share (one tenant's jobs at one priority level) could use a lock now. The
// share is either able to, held back by a limit, or paused. The difference matters because a free lock can wait for a
// share that a limit holds back, but never waits for a paused share. The "open" argument is true if no limit holds the
// share back.
func (q *Queue) lockState(s *share, open bool) locks.State {
	switch {
	case open:
		return locks.Open
	case s.locks != nil && q.isKeyPaused(s.key):
		return locks.Paused
	}
	return locks.Limited
}

// resumeScan resumes one tenant's search for a job that is not blocked on a lock. A tenant gives up its turn during
// such a search while its next job is being read. resumeScan puts one tenant that can now continue back into the
// scheduler, and reports whether there was one.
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
	g.backlog, g.table, g.scanned = b, locks.New(g.def.Levels, g.def.StarvationGuard, g.isHeldByHeadroom), 0
	g.scanning.Init()
	for _, seq := range slices.Sorted(maps.Keys(g.state.Locks)) {
		g.table.Hold(seq, g.state.Locks[seq])
	}
}

// isHeldByHeadroom reports whether headroom (the slots that are reserved for the highest priority level) keeps jobs of
// the given level from starting. That is the case for all lower levels once their jobs occupy every unreserved slot.
func (g *LockGate) isHeldByHeadroom(level int) bool {
	limits := &g.def.Limits
	return level > 0 && limits.Headroom > 0 && g.jobs.InFlight()-g.jobs.Level(0).InFlight() >= limits.InFlight-limits.Headroom
}

// awaitsFirstStart reports whether the postponed job seq has never run, and holds no lock.
func (g *LockGate) awaitsFirstStart(seq uint64) bool {
	b := g.state.Back[seq]
	return b.Attempt == 0 && b.From.Boot == "" && g.state.Locks[seq] == ""
}

// neededLock returns the name of the lock that m must take before it starts, or "" if it needs none or already holds
// it.
func (g *LockGate) neededLock(m *Message) string {
	if m.Lock == "" || g.state.Locks[m.Seq] != "" {
		return ""
	}
	return m.Lock
}

// nameToHold returns the name of the lock that the job takes as it starts, or "" if it takes none. The name is
// interned, because the journal's state and the lock table keep it until the job ends.
func (g *LockGate) nameToHold(m *Message) string { return g.table.Intern(g.neededLock(m)) }

// jobOf converts a message to the form that the lock table uses. That table groups jobs by share (one tenant's jobs at
// one priority level), and jobOf creates the share's group on first use.
func (g *LockGate) jobOf(s *share, m *Message) locks.Job {
	if s.locks == nil {
		s.locks = &locks.Group{Level: s.level, Owner: s}
	}
	return locks.Job{Seq: m.Seq, Lock: m.Lock, Limit: max(m.LockLimit, 1), Key: AddressOf(g.def, m.Line).Key, Group: s.locks}
}

// mayTake reports whether a job that needs a lock is allowed to take it now.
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

// keepPlace adds a job to the wait list of its lock, unless it is already there. It is used for a job that is waiting
// for a worker to itself, so that the job keeps its place for the lock meanwhile.
func (g *LockGate) keepPlace(s *share, m *Message) {
	if !g.table.IsBlocked(m.Seq) {
		g.table.Block(g.jobOf(s, m))
	}
}

// block sets aside the job whose turn has come if that job cannot take its lock now, and reports whether it did. If it
// did, the caller must call Queue.refresh for s, because s now has a different next job.
func (g *LockGate) block(s *share, m *Message) bool {
	if g.neededLock(m) == "" || g.mayTake(s, m) {
		return false
	}
	g.setAside(s, m)
	g.table.Block(g.jobOf(s, m))
	return true
}

// setAside lets the share's later jobs go ahead of the job whose turn has come. The caller must add that job to a wait list.
func (g *LockGate) setAside(s *share, m *Message) {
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
}

// syncJob updates the lock table after a journal operation on job seq, because the operation might have taken or freed
// a lock. The "before" argument is the job before the operation, and heldBefore is the lock that it held then. The
// state argument is the job's new state.
func (g *LockGate) syncJob(seq uint64, before *jobs.Job, heldBefore string, state jobs.State) {
	switch holds := g.state.Locks[seq]; {
	case holds == heldBefore && state == jobs.Ready: // a job keeps its place in the wait list when only its isolation changes
	case holds == heldBefore:
		g.table.Forget(seq)
	case heldBefore == "":
		g.table.Hold(seq, holds)
	default:
		g.table.Forget(seq) // a holder is in a wait list while its kind is paused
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

// dropLostBelow forgets the jobs that are blocked on a lock but are no longer in the stream, because they precede its
// first sequence. Each call handles one batch, and returns true if none is left.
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

// dropPayloads frees memory by dropping the cached messages of jobs that are still blocked on a lock, unless the lock
// is being offered to them. It does nothing if an eviction has needed cached messages since the last call.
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

// noteStart tells the lock table that a share (one tenant's jobs at one priority level) has started a job. The
// "waiting" argument is the number of shares with work at that level.
//
// The lock table needs to know after how many starts every share has had a turn. noteStart passes twice the number of
// shares, to allow for a share that has only just had its turn.
func (g *LockGate) noteStart(s *share, waiting int) {
	g.table.RecordStart(s.locks, s.level, 2*waiting)
	s.blockedLast, s.parkedLast = false, false
	if g.scanning.Len() == 0 {
		g.scanned = 0
	}
}

// updateYielding decides whether a share (one tenant's jobs at one priority level) should give up its turn until its
// next job has been read, and returns the decision. A share gives up its turn after a long run of jobs that were
// blocked on locks. updateYielding adds the share to g.scanning or removes it accordingly. The "ready" argument is true
// if the share has a job for its turn.
func (g *LockGate) updateYielding(s *share, ready bool) bool {
	searches := ready && g.scanned >= scanWindow && (s.parkedLast || s.blockedLast && s.toReread() == 0)
	yields := searches && (s.scanning != nil || g.awaitsRead(s))
	switch {
	case yields && s.scanning == nil:
		s.scanning = g.scanning.PushBack(s)
	case !yields && s.scanning != nil:
		g.scanning.Remove(s.scanning)
		s.scanning = nil
	}
	return yields
}

// awaitsRead reports whether the share has a next job whose message is not in memory.
func (g *LockGate) awaitsRead(s *share) bool {
	if seq := s.toReread(); seq != 0 {
		return g.rereads.get(seq) == nil
	}
	l := s.firstLine()
	return l != nil && l.Buffered() == 0
}

// scans iterates over the shares (each is one tenant's jobs at one priority level) that have given up their turn while
// they search for a job that no lock blocks. It stops after maxConcurrentScans shares. With each share it yields the
// backlog subject that holds the share's next job, or nil if the share has no more jobs.
func (g *LockGate) scans(yield func(*share, *backlog.Subject) bool) {
	for e, n := g.scanning.Front(), 0; e != nil && n < maxConcurrentScans; e, n = e.Next(), n+1 {
		if s := e.Value.(*share); !yield(s, s.firstLine()) {
			return
		}
	}
}

// takeScan returns a share (one tenant's jobs at one priority level) that can continue its search for a job that no
// lock blocks, or nil if there is none. Such a share gave up its turn to wait for a read. takeScan removes it from
// g.scanning, and the caller must then call Queue.refresh for it.
func (g *LockGate) takeScan() *share {
	for s := range g.scans {
		if !g.awaitsRead(s) {
			g.scanning.Remove(s.scanning)
			s.scanning = nil
			return s
		}
	}
	return nil
}

// firstScanning returns the first share (one tenant's jobs at one priority level) that has given up its turn while it
// searches for a job that no lock blocks. It returns nil if there is none.
func (g *LockGate) firstScanning() *share {
	if e := g.scanning.Front(); e != nil {
		return e.Value.(*share)
	}
	return nil
}

// readScans asks the backlog to read the next jobs of the tenants that are searching for a job that no lock blocks, and
// have given up their turn meanwhile.
func (g *LockGate) readScans() {
	for _, l := range g.scans {
		if l != nil && l.Buffered() == 0 {
			g.backlog.ReadNow(l)
		}
	}
}

// HeldBack returns a status entry that explains why the waiting job m cannot take its lock, or that its kind is
// paused. Otherwise it returns nil: the job needs no lock, holds it, or could take it. HeldBack changes nothing.
func (g *LockGate) HeldBack(m *Message) *Held {
	if g.isPaused(m.Kind) {
		return heldByKind(m.Kind, max(g.countStopped(m.Kind), 1))
	}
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
