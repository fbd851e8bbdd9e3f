package queue

import (
	"container/list"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/locks"
	"github.com/fairlead/fairlead/agent/journal"
)

// share is a tenant in a level: shares take turns. In a queue without tenants, the whole level is one share.
type share struct {
	level        int
	key          string
	tenant       *tenant
	lines        []*backlog.Line
	jobs         jobs.Group              // those that have left the backlog
	locks        *locks.Group            // those that wait for a lock; nil until a job needs one
	scanning     *list.Element           // its place among the shares that have given up their turn; see LockGate
	blockedLast  bool                    // its latest job from the backlog was blocked
	inLane       [journal.Alone + 1]bool // see isolation
	recalledTo   uint64                  // see recallInherited
	runnable     int                     // see census
	awake        bool                    // takes part
	unread       bool                    // its next message is in the backlog, and not in memory
	yields       bool                    // see scheduler.yield
	rereadQueued bool                    // is in the queue's list
	order        uint64                  // the sequence of its next message; as long as that is not known, the lowest that it can be
}

// firstReturned is the oldest job that came back and can run beside any other; 0 if there is none.
func (s *share) firstReturned() uint64 { return s.jobs.NextReady(journal.Shared, 0) }

// toReread returns the job that goes before those in the backlog: one that came back, or one to which a lock is offered. 0 is none.
func (s *share) toReread() uint64 {
	if seq := s.firstReturned(); seq != 0 {
		return seq
	}
	if seq := s.firstOffer(); seq != 0 && !s.mayHaveOlder(seq) {
		return seq
	}
	return 0
}

// firstOffer returns the oldest job to which a lock is offered, apart from those that wait to run alone. 0 is none.
func (s *share) firstOffer() uint64 {
	seq := s.locks.NextOffer(0)
	for seq != 0 && s.jobs.NextReady(journal.Alone, seq-1) == seq {
		seq = s.locks.NextOffer(seq)
	}
	return seq
}

// mayHaveOlder reports whether the backlog may have an older job than one, which is not known to be blocked.
func (s *share) mayHaveOlder(seq uint64) bool {
	return slices.ContainsFunc(s.lines, func(l *backlog.Line) bool {
		bound, ok := l.Bound()
		return ok && bound < seq
	})
}

// firstLine returns the line with the oldest job in the backlog that is not blocked; nil if there is none.
func (s *share) firstLine() (best *backlog.Line) {
	var at uint64
	for _, l := range s.lines {
		if bound, ok := l.Bound(); ok && (best == nil || bound < at) {
			best, at = l, bound
		}
	}
	return best
}

// waiting is how many of a share's jobs could be handed out, as far as is known.
func (s *share) waiting() (n int) {
	for _, l := range s.lines {
		n += l.Waiting()
	}
	return max(n, 0) + s.jobs.Count(jobs.Ready)
}

// waitingIn is the same for a level.
func (q *Queue) waitingIn(level int) int {
	return max(q.freshIn(level), 0) + q.jobs.Level(level).Count(jobs.Ready)
}

func (q *Queue) shareOf(level int, key string) *share {
	k := shareKey{level, key}
	if s := q.shares[k]; s != nil {
		return s
	}
	t := q.tenants[key]
	if t == nil {
		t = &tenant{key: key}
		q.applyPlan(t)
		q.tenants[key] = t
	}
	s := &share{level: level, key: key, tenant: t}
	s.jobs.Level, s.jobs.Owner = level, s
	t.shares = append(t.shares, s)
	slices.SortFunc(t.shares, func(a, b *share) int { return a.level - b.level })
	q.shares[k] = s
	q.accounts.setTimer(t)
	return s
}

// dropIfIdle forgets a share that has nothing: a tenant costs nothing while it is idle.
func (q *Queue) dropIfIdle(s *share) {
	if !q.keyed || s.awake || s.jobs.Len() > 0 {
		return
	}
	for _, l := range s.lines {
		if !l.Idle() {
			return
		}
	}
	for _, l := range s.lines {
		q.addWaiting(l.Name, -l.Waiting()) // below zero if somebody else has removed messages
		q.backlog.Drop(l)
	}
	delete(q.shares, shareKey{s.level, s.key})
	q.totals.runnable[s.level] -= s.runnable
	s.runnable = 0
	t := s.tenant
	t.shares = slices.DeleteFunc(t.shares, func(o *share) bool { return o == s })
	if len(t.shares) == 0 {
		delete(q.tenants, t.key)
	}
}

// refresh tells the scheduler whether a share has work that may run now.
func (q *Queue) refresh(s *share) {
	q.dropRemoved(s)
	q.totals.markDirty(s.tenant)
	open := q.limitsAllowStart(s)
	q.isolation.refreshLanes(s, open)
	q.locks.table.SetState(s.locks, q.lockState(s, open))
	ready := open && q.hasReadyJob(s)
	if q.locks.updateYielding(s, ready) {
		ready = false
	}
	switch {
	case ready:
		q.wake(s)
	case s.awake:
		q.sleep(s)
	}
	if !ready {
		q.dropIfIdle(s)
	}
}

// refreshTenant refreshes all shares of a tenant, after its limit may have begun or ceased to bind.
func (q *Queue) refreshTenant(t *tenant) {
	for _, s := range slices.Clone(t.shares) {
		q.refresh(s)
	}
}

// limitsAllowStart reports whether the limits of a share and its tenant allow a start.
func (q *Queue) limitsAllowStart(s *share) bool {
	t := s.tenant
	if q.keyed && (q.isKeyPaused(s.key) || t.capped || q.accounts.isThrottled(t) || t.quarantined && countRunningAlone(&s.jobs.Counts) > 0) {
		return false
	}
	return !q.serial || s.jobs.InFlight()+s.jobs.Count(jobs.BackingOff) == 0
}

// hasReadyJob reports whether an open share has a job for an ordinary turn.
func (q *Queue) hasReadyJob(s *share) bool {
	if (q.serial || s.tenant.quarantined) && countIsolatedReady(&s.jobs.Counts) > 0 {
		return false
	}
	if s.toReread() != 0 {
		return true
	}
	if q.serial && s.locks.Blocked() > 0 { // nothing may overtake a blocked job
		return false
	}
	for _, l := range s.lines {
		if l.Buffered() > 0 || l.Unread() {
			return true
		}
	}
	return false
}

func (q *Queue) wake(s *share) {
	var order uint64
	m, l := q.firstMessage(s)
	s.unread = m == nil && l != nil
	if m != nil {
		order = m.Seq
	} else if l != nil {
		order = l.Seen() + 1
	} else {
		order = s.toReread()
	}
	if s.toReread() != 0 && !s.rereadQueued {
		s.rereadQueued = true
		q.rereads.pendingShares = append(q.rereads.pendingShares, s)
	}
	s.order, s.awake = order, true
	q.sched.wake(q.elapsed(), s)
}

func (q *Queue) sleep(s *share) {
	s.awake = false
	q.sched.sleep(s)
}

// firstMessage returns the message that a share would give now, or, when that has to be read, its line; neither when the first one has left the
// window before and is to be read again.
func (q *Queue) firstMessage(s *share) (*Message, *backlog.Line) {
	if seq := s.toReread(); seq != 0 {
		return q.rereads.get(seq), nil
	}
	best := s.firstLine()
	if best == nil || best.Buffered() == 0 {
		return nil, best
	}
	return messageOf(best.Head()), best
}
