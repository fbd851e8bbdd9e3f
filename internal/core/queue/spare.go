package queue

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/spare"
)

// This file connects the rules of package spare to the tenants and the job table.

// spareSlots is the state of fair_share.spare_slots and fair_share.slow_start. Only the busy tenants can be held, and they
// are 15 at most. So Queue.reviewSpare can visit them all before each decision.
type spareSlots struct {
	on        bool
	rule      spare.Rule
	fleet     spare.Fleet
	kinds     spare.Kinds // empty without the slow start
	busy      []*tenant   // the tenants that run at least few jobs, or did so at the last review
	holding   bool        // the last review has held a share
	lifted    bool        // a standby is taking a job, which needs none of the counted slots
	sampledAt journal.Instant
}

// resetSpare applies the definition, after all tenants were deleted.
func (q *Queue) resetSpare() {
	p := &q.spare
	p.on, p.busy, p.holding, p.sampledAt = q.def.KeepsSpareSlots(), nil, false, q.at
	p.rule.ForgetTenants()
	p.rule.SlowStart = q.def.StartsSlowly()
	if !p.rule.SlowStart {
		p.kinds = spare.Kinds{}
	}
	if !p.on {
		*p, q.state.Sharing = spareSlots{}, journal.Sharing{}
	}
}

// SlotReport says how many of the queue's jobs one agent's workers can run at once.
type SlotReport = spare.Report

// ReportSlots records how many of the queue's jobs an agent's workers can run at once. boot is the id of the agent's
// process. A report counts for a few seconds, and only with fair_share.spare_slots.
func (q *Queue) ReportSlots(now time.Time, boot string, r SlotReport) {
	if q.spare.on {
		q.advance(now)
		q.spare.fleet.Record(q.at, boot, r, q.jobs.Holds(boot))
	}
}

// slots returns the fleet's size. A job that runs counts as a slot, even if its agent reports none.
func (q *Queue) slots() int { return q.capSlots(q.jobs.InFlight()+q.spare.fleet.Free(), 0) }

// wholeSlots is like slots, but includes all slots that other queues use.
func (q *Queue) wholeSlots() int {
	others := q.spare.fleet.Others()
	return q.capSlots(q.jobs.InFlight()+q.spare.fleet.Free()+others.Running-others.Counted, 0)
}

// capSlots returns how many of n slots the queue's limits let the given level use.
func (q *Queue) capSlots(n, level int) int {
	switch limits := &q.def.Limits; {
	case limits.InFlight == 0:
		return n
	case level == 0:
		return min(n, limits.InFlight)
	default:
		return min(n, limits.InFlight-limits.Headroom)
	}
}

// freeSlots returns how many more jobs of the given level could start.
func (q *Queue) freeSlots(level int) int {
	return max(q.capSlots(q.slots(), level)-q.jobs.InFlight(), 0)
}

// noteSpareTenant tells the rule that a tenant has a new job.
func (q *Queue) noteSpareTenant(key string) {
	if q.spare.on {
		q.spare.rule.See(q.at, key)
		q.state.Sharing = q.spare.rule.Learnt()
	}
}

// noteSpareMove updates the counts after a job has started, has ended, or has moved to another agent.
func (q *Queue) noteSpareMove(j *jobs.Job) {
	if q.spare.on {
		q.spare.fleet.SetRunning(j.Holder(), q.jobs.Holds(j.Holder()))
		q.updateSpare(shareOfJob(j).tenant)
	}
}

// noteSpareEnd tells the rule that a handler has ended. A pause between steps counts as a success, because the job has
// shown that it gives its slot back. Any other snooze says nothing about the tenant's next jobs. Neither does the success of
// a framework's retry, because a sender's last attempt often returns normally.
func (q *Queue) noteSpareEnd(j *jobs.Job, attempt int, how *Settlement) {
	// A job that is being revoked was cancelled, or has exceeded its time limit unless its agent says otherwise.
	revoked := j.State == jobs.Revoking && (!how.Timed || q.jobs.Cancelled(j.Seq))
	succeeded := !revoked && (how.Result == Ack && !how.Failed && !how.PublishedRetry || how.Result == Snooze && how.Pause != 0)
	// Celery refuses at once to repeat a task that was lost. That says nothing about how long the backlog's jobs take.
	if q.spare.rule.SlowStart && attempt > 1 && !succeeded && q.at.Sub(j.Since) < spare.QuickJob {
		return
	}
	t := &shareOfJob(j).tenant.spare
	t.NoteEnd(j.Since, q.at)
	if succeeded && !how.WasRetry || !succeeded && how.Result != Snooze {
		t.NoteOutcome(j.Since, q.at, succeeded)
	}
}

// updateSpare tells the rule that a tenant's jobs have changed.
func (q *Queue) updateSpare(t *tenant) {
	if !q.spare.on {
		return
	}
	var a spare.Activity
	for _, s := range t.shares {
		a.Running += s.jobs.InFlight()
		a.Waiting += s.waiting()
		a.CanStart = a.CanStart || s.awake || s.suspended && !s.startsSlowly
	}
	slots := q.slots()
	q.spare.rule.Update(q.at, &t.spare, a, slots)
	if !t.busy && a.Running >= spare.Few(slots) {
		t.busy, q.spare.busy = true, append(q.spare.busy, t)
	}
}

// sampleSpare does the rule's periodic work, if that is due. Nothing changes between two calls, so it also makes up for
// the samples that it has missed.
func (q *Queue) sampleSpare() {
	p := &q.spare
	missed := q.at.Sub(p.sampledAt) / spare.SampleInterval
	if !p.on || missed == 0 {
		return
	}
	p.sampledAt = p.sampledAt.Add(missed * spare.SampleInterval)
	p.fleet.Expire(q.at)
	for _, t := range p.busy {
		t.spare.ResetSlowJobs()
	}
	for j := range q.inFlight() {
		t := shareOfJob(j).tenant
		if t.busy && q.at.Sub(j.Since) >= spare.QuickJob {
			t.spare.CountSlowJob()
		}
		q.updateSpare(t) // the fleet's size may have changed
	}
	if !q.isCrowded() { // a crowd takes whatever is free, which says nothing about the usual need
		p.rule.Sample(int(missed))
	}
	q.state.Sharing = p.rule.Learnt()
}

// nextSpareSample returns when time alone could end a hold, or 0.
func (q *Queue) nextSpareSample() journal.Instant {
	if !q.spare.holding {
		return 0
	}
	return q.spare.sampledAt.Add(spare.SampleInterval)
}

// isCrowded reports whether more tenants wait for a turn than there are slots.
func (q *Queue) isCrowded() bool {
	waiting := 0
	for level := range q.def.Levels {
		waiting += q.sched.waitingIn(level)
	}
	return waiting > q.wholeSlots()
}

// reviewSpare holds and releases the busy tenants. Call it before a decision or a status report. It is not done at each
// change, because an ack and the next start usually cancel out.
func (q *Queue) reviewSpare() {
	p := &q.spare
	if len(p.busy) == 0 {
		return
	}
	p.holding = false
	for i := 0; i < len(p.busy); i++ { // a refresh can add a tenant
		for _, s := range slices.Backward(p.busy[i].shares) { // a refresh can delete the share, so go from the end
			startsSlowly, leavesSpare := q.slowStarts(s) == 0, q.mustLeaveSpare(s, q.freeSlots(s.level))
			if startsSlowly != s.startsSlowly || leavesSpare != s.leavesSpare {
				s.startsSlowly, s.leavesSpare = startsSlowly, leavesSpare
				q.refresh(s)
			}
			p.holding = p.holding || s.suspended
		}
	}
	few := spare.Few(q.slots())
	p.busy = slices.DeleteFunc(p.busy, func(t *tenant) bool {
		if t.busy = t.inFlight() >= few; !t.busy {
			t.spare.ResetSlowJobs()
		}
		return !t.busy
	})
}

// requestOf describes the share's wish to start a job, as far as both rules need it.
func (q *Queue) requestOf(s *share) spare.Request {
	fleet := &q.spare.fleet
	usable := q.jobs.InFlight() + max(fleet.Free()-fleet.Others().Doubtful, 0)
	r := spare.Request{Key: s.key, Slots: q.slots(), Usable: q.capSlots(usable, s.level)}
	for _, own := range s.tenant.shares {
		if own.level <= s.level {
			r.Running += own.jobs.InFlight()
		}
	}
	return r
}

// slowStarts returns how many more of the share's jobs the slow start allows now.
func (q *Queue) slowStarts(s *share) int {
	p := &q.spare
	if !p.rule.SlowStart || p.lifted || !p.fleet.IsKnown() {
		return spare.Unlimited
	}
	r := q.requestOf(s)
	if r.Slots == 1 && q.runsAdoptedJob() { // a take can overtake the report of that job's slot, which must not turn the rule off
		r.Slots++
	}
	starts := p.rule.Starts(q.at, &s.tenant.spare, r)
	if starts == 0 && q.mayTryAnotherKind(s) {
		return 1
	}
	return starts
}

// mayTryAnotherKind reports whether the share's next job may start although the slow start holds its tenant. A job that is
// not in memory counts as another kind, so that it is read.
//
// The answer must not depend on whether the share is held now, or each review would reverse the one before. A hold hides
// the share's retries, and withdraws its offers of locks.
func (q *Queue) mayTryAnotherKind(s *share) bool {
	kinds := &q.spare.kinds
	if s.tenant.spare.HasFailed(q.at) || kinds.Runs(s.key, spare.UnknownKind) || countIsolatedReady(&s.jobs.Counts) > 0 || s.locks.Blocked() > 0 {
		return false
	}
	if slices.ContainsFunc(s.tenant.shares, func(own *share) bool { return own.level < s.level && own.waiting() > 0 }) {
		return false // the job would overtake the tenant's held job of a higher level, and its end would earn that job a start
	}
	isOther := func(m *Message) bool { return m == nil || !kinds.Runs(s.key, m.Kind) }
	if seq := s.jobs.FirstReady(journal.Shared, s.requiredWithMoreSlots()); seq != 0 {
		return isOther(q.rereads.get(seq))
	}
	m, line := q.firstMessage(s)
	return line != nil && isOther(m)
}

// noteKind tells the slow start the kind of a running job of the share.
func (q *Queue) noteKind(s *share, seq uint64, kind string) {
	if q.spare.rule.SlowStart {
		q.spare.kinds.Set(seq, s.key, kind)
	}
}

// UnknownKinds returns up to n running jobs that an earlier leader has started, and whose kinds may decide about a tenant
// that the slow start holds. Read them, and call [Queue.LearnKind].
func (q *Queue) UnknownKinds(n int) (seqs []uint64) {
	needed := func(t *tenant) bool {
		return q.spare.kinds.Runs(t.key, spare.UnknownKind) && slices.ContainsFunc(t.shares, func(s *share) bool { return s.suspended && s.startsSlowly })
	}
	if !slices.ContainsFunc(q.spare.busy, needed) {
		return nil
	}
	for j := range q.inFlight() {
		if len(seqs) < n && q.spare.kinds.IsUnknown(j.Seq) && needed(shareOfJob(j).tenant) {
			seqs = append(seqs, j.Seq)
		}
	}
	return seqs
}

// LearnKind records the kind of a job from [Queue.UnknownKinds].
func (q *Queue) LearnKind(seq uint64, kind string) {
	if j := q.jobs.Get(seq); j != nil && j.State.HasSlot() {
		q.noteKind(shareOfJob(j), seq, kind)
	}
}

// runsAdoptedJob reports whether an agent runs a job that another one has delivered. It visits every running job.
func (q *Queue) runsAdoptedJob() bool {
	for j := range q.inFlight() {
		if r, _ := q.jobs.Delivery(j.Seq); r.Token().Boot != r.Boot {
			return true
		}
	}
	return false
}

// slowStartLimit returns how many slots the slow start allows a tenant that it holds, at the highest level that is held.
func (q *Queue) slowStartLimit(t *tenant) int {
	held := t.shares[max(slices.IndexFunc(t.shares, func(s *share) bool { return s.startsSlowly }), 0)]
	return q.spare.rule.Limit(&t.spare, q.requestOf(held))
}

// DoubtfulPercent returns which part of the running jobs may never end, for all that the slow start knows. It is 0
// without that setting.
func (q *Queue) DoubtfulPercent() int {
	return 100 * q.spare.rule.Doubtful() / max(q.jobs.InFlight(), 1)
}

// LastingPercent returns which part of the running jobs belongs to busy tenants that leave the kept slots. A worker's other
// queues need not compete with those for the last free slot. It is 0 while another backlog would take that slot.
func (q *Queue) LastingPercent() int {
	p, lasting := &q.spare, 0
	if len(p.busy) == 0 || p.rule.HasCompetitors() || q.isCrowded() {
		return 0
	}
	for _, t := range p.busy {
		if !t.spare.IsQuiet() && !t.spare.IsQuick() && p.rule.HasOthers(q.at, t.key) {
			lasting += t.inFlight()
		}
	}
	return 100 * lasting / max(q.jobs.InFlight(), 1)
}

// mustLeaveSpare reports whether the share may start no job while the given number of slots is free.
func (q *Queue) mustLeaveSpare(s *share, free int) bool {
	p, t, others := &q.spare, s.tenant, q.spare.fleet.Others()
	if others.Lasting > 0 { // otherwise two queues would each count on the other's slots, and together take them all
		free = min(free, max(free-q.freeSlots(s.level)+p.fleet.Free()-others.Lasting, 0))
	}
	if p.lifted || !p.fleet.IsKnown() || t.spare.IsQuick() || free > p.rule.Kept(q.wholeSlots()) { // the last two are only shortcuts
		return false
	}
	r := q.requestOf(s)
	r.Free, r.Lasting = free, others.Lasting+q.wholeSlots()-r.Slots
	r.Slots = q.wholeSlots()
	for _, other := range p.busy {
		if running := other.inFlight(); other == t || running > spare.Few(r.Slots) && !other.spare.IsQuick() {
			r.Lasting += running
		}
	}
	r.Crowded = q.isCrowded()
	return p.rule.Holds(q.at, &t.spare, r)
}

// KeepsSlots reports whether the queue holds back a job only to keep slots free. A standby could start that job.
func (q *Queue) KeepsSlots() bool { return q.spare.holding }

// HasKeptJob reports whether a standby would get a job now that the queue holds back from others to keep slots free.
func (q *Queue) HasKeptJob(now time.Time) bool {
	if q.advance(now); !q.spare.holding || !q.hasCapacity() {
		return false
	}
	q.spare.lifted = true
	s, m, _ := q.choose(AcceptsShared)
	q.spare.lifted = false
	q.reviewSpare()
	return m != nil && !q.backlog.AwaitsListing(s.level)
}

// keptFrom returns how many of the share's jobs wait only because slots are kept. No job gives way for those. If a freed
// slot would be kept too, that is all of them.
func (q *Queue) keptFrom(s *share) int {
	if !s.suspended || !s.leavesSpare {
		return 0
	}
	if free := q.freeSlots(s.level); !q.mustLeaveSpare(s, free+1) {
		return free
	}
	return s.waiting()
}
