package queue

import (
	"container/list"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/locks"
	"github.com/fairlead/fairlead/agent/internal/ordered"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

const (
	// scanWindow is how many small blocked jobs are read in a row while other tenants wait. scanUnit is the size, in bytes, that counts as
	// one more job.
	scanWindow = backlog.Window
	scanUnit   = 2 << 10
	// maxConcurrentScans bounds the shares whose scans are read at a time.
	maxConcurrentScans = 32
)

// LockGate keeps jobs from starting while their locks are taken. Package locks has the rules. The gate connects them to the journal, which
// has the holders, and to the backlog and the job table, which keep the blocked jobs.
//
// A lock is in a job's headers, so a blocked job is found only when its turn comes. A share may have to scan through very many of them.
// After a window of those, it gives up its turn whenever its next job is still being read. It goes on when that job is there, and
// another share has started a job or none has any.
type LockGate struct {
	def     *config.Queue
	state   *journal.State
	jobs    *jobs.Table
	rereads *rereads
	backlog *backlog.Backlog // the queue replaces it, together with the table
	table   *locks.Table

	newest    uint64       // the newest message that may have a lock; 0 if there is none
	unstarted ordered.Seqs // the jobs that were put off before their first start
	scanned   int          // the cost of the jobs that were found blocked since all scans had ended
	scanning  list.List    // the shares that have given up their turn
}

// Locks returns the queue's locks.
func (q *Queue) Locks() *LockGate { return &q.locks }

// refreshLockOffers refreshes the shares whose offers have changed. That is put off until here, because a lock can become free in the middle of
// another share's change.
func (q *Queue) refreshLockOffers() {
	for g := q.locks.table.TakeChanged(); g != nil; g = q.locks.table.TakeChanged() {
		if s := g.Owner.(*share); q.shares[shareKey{s.level, s.key}] == s {
			q.refresh(s)
		}
	}
}

// lockState tells the lock table whether a share can use a lock, and if not, whether it is worth waiting for.
func (q *Queue) lockState(s *share, open bool) locks.State {
	switch {
	case open:
		return locks.Open
	case s.locks != nil && q.isKeyPaused(s.key):
		return locks.Paused
	}
	return locks.Limited
}

// resumeScan gives a share its turns back that has given them up, and reports whether there was one that can go on.
func (q *Queue) resumeScan() bool {
	s := q.locks.takeScan()
	if s != nil {
		q.refresh(s)
	}
	return s != nil
}

// reset forgets the blocked jobs, for a new backlog.
func (g *LockGate) reset(b *backlog.Backlog) {
	g.backlog, g.table, g.unstarted, g.scanned = b, locks.New(g.def.Levels, g.def.StarvationGuard, g.isHeldByHeadroom), ordered.Seqs{}, 0
	g.scanning.Init()
	for _, seq := range slices.Sorted(maps.Keys(g.state.Locks)) {
		g.table.Hold(seq, g.state.Locks[seq])
	}
}

// isHeldByHeadroom reports whether the lower levels already use all slots that are not headroom.
func (g *LockGate) isHeldByHeadroom(level int) bool {
	limits := &g.def.Limits
	return level > 0 && limits.Headroom > 0 && g.jobs.InFlight()-g.jobs.Level(0).InFlight() >= limits.InFlight-limits.Headroom
}

// Expect says that the messages up to a sequence may have locks.
func (g *LockGate) Expect(seq uint64) { g.newest = max(g.newest, seq) }

// noteMessage notes a message that was read or heard of.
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

// mayBePostponed reports whether a job with a lock may wait in the job table, because it was delayed or isolated before its first start.
func (g *LockGate) mayBePostponed() bool {
	return g.newest > 0 && (g.jobs.Loading() || g.unstarted.Len() > 0 && g.unstarted.Next(0) <= g.newest)
}

// awaitsFirstStart reports whether a job that was put off has never run, and holds no lock.
func (g *LockGate) awaitsFirstStart(seq uint64) bool {
	b := g.state.Back[seq]
	return b.Attempt == 0 && b.From.Boot == "" && g.state.Locks[seq] == ""
}

// trackUnstarted updates the set of unstarted jobs after a job has changed, or was loaded into the job table.
func (g *LockGate) trackUnstarted(seq uint64, is jobs.State) {
	switch unstarted := (is == jobs.Ready || is == jobs.BackingOff) && g.awaitsFirstStart(seq); {
	case unstarted == g.unstarted.Has(seq):
	case unstarted:
		g.unstarted.Add(seq)
	default:
		g.unstarted.Remove(seq)
	}
}

// neededLock returns the lock that a job has yet to take, or "".
func (g *LockGate) neededLock(m *Message) string {
	if m.Lock == "" || g.state.Locks[m.Seq] != "" {
		return ""
	}
	return m.Lock
}

// nameToHold is [LockGate.needs] for a job that starts. The journal's state and the table keep the result until the job ends.
func (g *LockGate) nameToHold(m *Message) string { return g.table.Intern(g.neededLock(m)) }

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
	// A job that was put off comes before the backlog. Under a new leader, that can still have older jobs of its lock.
	// An isolated job also comes before the jobs whose delay has just ended.
	returned := s.firstReturned()
	return !s.mayHaveOlder(m.Seq) && (returned == 0 || returned >= m.Seq)
}

// keepPlace puts a job that waits to run alone into its lock's line, unless it is there already.
func (g *LockGate) keepPlace(s *share, m *Message) {
	if !g.table.IsBlocked(m.Seq) {
		g.table.Block(g.jobOf(s, m))
	}
}

// block sets the next job of a share aside if it cannot have its lock, and reports whether it did. The caller refreshes the share.
func (g *LockGate) block(s *share, m *Message) bool {
	if g.neededLock(m) == "" || g.mayTake(s, m) {
		return false
	}
	switch {
	case g.jobs.IsReady(m.Seq):
		g.jobs.Park(m.Seq)
	case g.table.IsBlocked(m.Seq): // another job has taken the room that was offered to it
	default:
		g.backlog.SetAside(s.firstLine())
		g.scanned += 1 + m.Size/scanUnit
		s.blockedLast = true
	}
	g.rereads.drop(m.Seq)
	g.table.Block(g.jobOf(s, m))
	return true
}

// syncJob brings the table in line with the journal after an operation on a job. was is the job before, and held the lock that it had.
func (g *LockGate) syncJob(seq uint64, was *jobs.Job, held string, is jobs.State) {
	g.trackUnstarted(seq, is)
	switch holds := g.state.Locks[seq]; {
	case holds == held && is == jobs.Ready: // a change of its isolation does not cost a job its place
	case holds == held:
		g.table.Forget(seq)
	case held == "":
		g.table.Hold(seq, holds)
	default:
		g.table.Free(seq, held, was.Group.Level)
	}
}

// dropLost forgets a job if it is set aside, because the stream no longer has it.
func (g *LockGate) dropLost(seq uint64) {
	if group := g.table.GroupOf(seq); group != nil {
		for _, l := range group.Owner.(*share).lines {
			l.DropAside(seq)
		}
		g.rereads.drop(seq)
		g.table.Forget(seq)
	}
}

// dropLostBelow forgets some of the jobs that are set aside below the stream's first sequence, and reports whether those were all.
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

// dropPayloads lets go of the blocked jobs that were read again in vain.
func (g *LockGate) dropPayloads() {
	r := g.rereads
	if r.evicting || g.table.Blocked() == 0 {
		r.evicting = false
		return
	}
	for seq, m := range r.fetched { // each by itself
		if m != readPending && g.table.IsBlocked(seq) && !g.table.HasOffer(seq) {
			r.drop(seq)
		}
	}
}

// noteStart notes that a share has started a job. waiting is how many shares of its level have work. Twice that many starts are a round,
// which leaves room for a share that has just had its turn.
func (g *LockGate) noteStart(s *share, waiting int) {
	g.table.Started(s.locks, s.level, 2*waiting)
	s.blockedLast = false
	if g.scanning.Len() == 0 {
		g.scanned = 0
	}
}

// updateYielding reports whether a share gives up its turn, or has done so. ready says that it has a job for its turn.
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

// scans yields the first of the shares that have given up their turn, with their next lines. A line is nil if its share has no more jobs.
func (g *LockGate) scans(yield func(*share, *backlog.Line) bool) {
	for e, n := g.scanning.Front(), 0; e != nil && n < maxConcurrentScans; e, n = e.Next(), n+1 {
		if s := e.Value.(*share); !yield(s, s.firstLine()) {
			return
		}
	}
}

// takeScan returns a share that has given up its turn and can go on now, for the caller to refresh; nil if there is none.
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

// firstScanning returns a share that has given up its turn; nil if there is none.
func (g *LockGate) firstScanning() *share {
	if e := g.scanning.Front(); e != nil {
		return e.Value.(*share)
	}
	return nil
}

// readScans has the next jobs read of the shares that have given up their turn.
func (g *LockGate) readScans() {
	for _, l := range g.scans {
		if l != nil && l.Buffered() == 0 {
			g.backlog.Need(l)
		}
	}
}

// HeldBack says why a waiting job cannot have its lock; nil if it has it, or could take it. It changes nothing.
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
