package queue

import (
	"container/list"
	"slices"

	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/locks"
)

// share holds the jobs of one tenant in one priority level. It is the unit that takes turns in the scheduler. If the
// queue does not track tenants separately, each level has a single share.
type share struct {
	level      int
	key        string
	tenant     *tenant
	lines      []*backlog.Subject
	jobs       jobs.Group    // the jobs that have left the backlog
	locks      *locks.Group  // the jobs that wait for a lock; nil until a job needs one
	scanning   *list.Element // its entry in LockGate.scanning, or nil
	recalledTo uint64        // the cursor of recallInherited
	order      uint64        // the sequence of its next message, or a lower bound until that is read
	demand     demand        // its part of its level's totals
	arrivals   arrivals
	ranks      [numShareRankings]rank

	// The flags stand together to avoid padding, because a leader can hold hundreds of thousands of shares.
	blockedLast  bool                    // its latest job from the backlog was blocked on a lock
	parkedLast   bool                    // its latest job was read again, only to find that its kind is paused
	inLane       [journal.Alone + 1]bool // by degree: it takes turns in that lane of isolation
	required     holds.Exemption         // what the reasons in held require of a job
	leavesSpare  bool                    // see reviewSpare
	startsSlowly bool                    // see reviewSpare
	suspended    bool                    // it would be awake if no slots were kept, and keeps its place in the scheduler
	resumes      bool                    // it is in one of the resumeLanes
	awake        bool                    // it is in the scheduler, because it has a job that may start
	unread       bool                    // its next message is in the backlog, and not in memory
	yields       bool                    // see scheduler.yield
	rereadQueued bool                    // it is listed in rereads.pendingShares
	held         holds.Set               // the result of shareHolds at the last refresh
}

func (s *share) name() string           { return s.key }
func (s *share) rankIn(which int) *rank { return &s.ranks[which] }

// firstReturned returns the sequence of the next job that is ready for another run and needs no crash isolation,
// among this tenant's jobs at this priority level that its limits allow. It returns 0 if there is none.
func (s *share) firstReturned() uint64 { return s.jobs.FirstReady(journal.Shared, s.required) }

// toReread returns the sequence of a job that should start before the backlog of this share (one tenant's jobs at one
// priority level), or 0 if there is none. A job that is ready for another attempt comes first. Next comes a job that
// was blocked on a lock and is now offered that lock. In both cases, the job's message has to be read from the stream
// again.
func (s *share) toReread() uint64 {
	if seq := s.firstReturned(); seq != 0 {
		return seq
	}
	if seq := s.firstOffer(); seq != 0 && !s.mayHaveOlder(seq) {
		return seq
	}
	return 0
}

// firstOffer returns the sequence of the oldest job that was blocked on a lock and is now offered that lock, among this
// tenant's jobs at this priority level. It skips jobs that are waiting for a worker to themselves. It returns 0 if
// there is no such job.
func (s *share) firstOffer() uint64 {
	seq := s.locks.NextOffer(0)
	for seq != 0 && s.jobs.NextReady(journal.Alone, seq-1) == seq {
		seq = s.locks.NextOffer(seq)
	}
	return seq
}

// mayHaveOlder reports whether this tenant's backlog at this priority level might hold a job older than seq. Jobs that
// are known to be blocked on a lock do not count.
func (s *share) mayHaveOlder(seq uint64) bool {
	return slices.ContainsFunc(s.lines, func(l *backlog.Subject) bool {
		bound, ok := l.Bound()
		return ok && bound < seq
	})
}

// firstLine returns the backlog subject that holds the oldest waiting job of this share (one tenant's jobs at one
// priority level), or nil if there is none. Jobs that are known to be blocked on a lock do not count.
func (s *share) firstLine() (best *backlog.Subject) {
	var at uint64
	for _, l := range s.lines {
		if bound, ok := l.Bound(); ok && (best == nil || bound < at) {
			best, at = l, bound
		}
	}
	return best
}

// waiting counts this tenant's jobs at this priority level that wait for their first attempt, or for a retry that is
// due.
func (s *share) waiting() (n int) {
	for _, l := range s.lines {
		n += l.Waiting()
	}
	return max(n, 0) + s.jobs.Count(jobs.Ready)
}

// waitingIn returns the number of the level's jobs that wait for their first attempt, or for a retry that is due.
func (q *Queue) waitingIn(level int) int {
	return max(q.freshIn(level), 0) + q.jobs.Level(level).Count(jobs.Ready)
}

// shareOf returns the share (one tenant's jobs at one priority level) for the given level and tenant. It creates the
// share and the tenant if they do not exist.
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
		q.noteSpareTenant(key)
	}
	s := &share{level: level, key: key, tenant: t}
	s.jobs.Level, s.jobs.Owner = level, s
	t.shares = append(t.shares, s)
	slices.SortFunc(t.shares, func(a, b *share) int { return a.level - b.level })
	q.shares[k] = s
	q.accounts.setTimer(t)
	return s
}

// dropIfIdle deletes a share (one tenant's jobs at one priority level) if it has no jobs left. If that was the tenant's
// last share, it deletes the tenant too, so that an idle tenant costs the scheduler no memory.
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
		q.addWaiting(l.Name, -l.Waiting()) // the count is negative if messages were removed from outside
		q.backlog.Drop(l)
	}
	delete(q.shares, shareKey{s.level, s.key})
	q.totals.levels[s.level].count(s, demand{}, 0)
	t := s.tenant
	t.shares = slices.DeleteFunc(t.shares, func(o *share) bool { return o == s })
	if len(t.shares) == 0 {
		delete(q.tenants, t.key)
	}
}

// refresh re-evaluates whether a share (one tenant's jobs at one priority level) has a job that can start now. It
// updates the scheduler, the queues of isolated jobs and the lock table accordingly. It deletes a share that has no
// jobs left.
func (q *Queue) refresh(s *share) {
	q.dropRemoved(s)
	q.totals.markDirty(s.tenant)
	s.held = q.shareHolds(s)
	suspends := false
	if s.slotHolds() != 0 {
		s.required = s.requiredWithMoreSlots()
		suspends = q.mayStartJob(s)
	}
	s.required = s.held.Required()
	q.isolation.refreshLanes(s)
	q.locks.table.SetState(s.locks, q.lockState(s, s.required == holds.NotExempt))
	ready := q.mayStartJob(s)
	if q.locks.updateYielding(s, ready) {
		ready = false
	}
	q.reviewRepresentative(s, ready)
	switch {
	case ready:
		q.wake(s)
	case suspends:
		s.awake, s.suspended = false, true
		q.sched.suspend(q.elapsed(), s)
	case s.awake || s.suspended:
		q.sleep(s)
	}
	q.resumes.refresh(s)
	q.updateSpare(s.tenant)
	if !ready && !suspends {
		q.dropIfIdle(s)
	}
}

// requiredWithMoreSlots returns the exemption that the share's jobs would need if no slots were kept.
func (s *share) requiredWithMoreSlots() holds.Exemption {
	return (s.held &^ holds.KeepingSlots).Required()
}

// mayStartJob reports whether the share has a ready job with the exemption in s.required.
func (q *Queue) mayStartJob(s *share) bool {
	return (s.required == holds.NotExempt || s.firstReturned() != 0) && q.hasReadyJob(s)
}

// refreshTenant re-evaluates, for each priority level, whether the tenant has a job that can start now. Call it when
// one of the tenant's limits might have started or stopped holding its jobs back.
func (q *Queue) refreshTenant(t *tenant) {
	for _, s := range slices.Clone(t.shares) {
		q.refresh(s)
	}
}

// hasReadyJob reports whether a share (one tenant's jobs at one priority level) has a job that is ready to start and
// needs no crash isolation. It does not check the tenant's limits.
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

// wake makes a share (one tenant's jobs at one priority level) eligible for turns in the scheduler, or updates its
// position if it already is. If the share's next message has to be read from the stream again, wake also queues that
// read.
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
	q.rereads.readAhead(s)
	s.order, s.awake, s.suspended = order, true, false
	q.sched.wake(q.elapsed(), s)
}

func (q *Queue) sleep(s *share) {
	s.awake, s.suspended = false, false
	q.sched.sleep(s)
}

// firstMessage returns the next message of a share (one tenant's jobs at one priority level), and the backlog subject
// that holds it. The message is nil if it has not been read yet. The subject is nil if the job is no longer in the
// backlog, for example because it is a retry. Both are nil if the share has no job.
func (q *Queue) firstMessage(s *share) (*Message, *backlog.Subject) {
	if seq := s.toReread(); seq != 0 {
		return q.rereads.get(seq), nil
	}
	best := s.firstLine()
	if best == nil || best.Buffered() == 0 {
		return nil, best
	}
	return messageOf(best.Head()), best
}
