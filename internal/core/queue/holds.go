package queue

import (
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file says which reasons to wait apply now. Package holds says what follows from each, and held.go describes them.

// queueHolds returns the reasons that apply to all jobs of the given level.
func (q *Queue) queueHolds(level int) holds.Set {
	running, limit := q.jobs.InFlight(), q.def.Limits.InFlight
	return holds.QueuePaused.If(q.paused) |
		q.accounts.throttle.holds(q.at, holds.QueueSnoozed, holds.QueueRate, holds.QueueBudget) |
		holds.QueueInFlight.If(limit > 0 && running >= limit) |
		holds.SingleConsumer.If(q.def.SingleActiveConsumer && running > 0) |
		holds.JournalFull.If(q.isJournalFull()) |
		holds.Headroom.If(q.onlyHeadroomLeft(level))
}

// requiredByQueue returns the exemption that a job needs to take a slot, as far as the whole queue is concerned.
func (q *Queue) requiredByQueue() holds.Exemption {
	return (q.queueHolds(0) &^ holds.CountingSlots).Required()
}

// hasCapacity reports whether the reasons that apply to the whole queue allow one more job to start.
func (q *Queue) hasCapacity() bool {
	required := q.queueHolds(0).Required()
	return required == holds.NotExempt || q.jobs.CountExempt(required) > 0
}

// shareHolds returns the reasons that apply to all jobs of one tenant in one level, apart from those of the whole queue. A
// quarantine holds the share back only while one of the share's jobs is running alone.
func (q *Queue) shareHolds(s *share) holds.Set {
	set := holds.Order.If(q.serial && s.jobs.InFlight()+s.jobs.Count(jobs.BackingOff) > 0)
	if !q.keyed {
		return set
	}
	t := s.tenant
	return set | q.tenantHolds(t) |
		holds.TenantStorage.If(q.storage.tenants[s.key].blocksNewJobs(s)) |
		holds.Quarantine.If(t.quarantined && countRunningAlone(&s.jobs.Counts) > 0) |
		s.slotHolds()
}

// slotHolds returns the reasons for which the share leaves slots to other tenants, as of the last review.
func (s *share) slotHolds() holds.Set {
	return holds.SlowStart.If(s.startsSlowly) | holds.SpareSlots.If(s.leavesSpare)
}

// tenantHolds returns the reasons that apply to all of a tenant's levels.
func (q *Queue) tenantHolds(t *tenant) holds.Set {
	set := holds.TenantPaused.If(q.isKeyPaused(t.key)) | holds.TenantInFlight.If(t.capped)
	if q.accounts.isThrottled(t) {
		a := q.accounts.get(t.key)
		set |= throttleOfTenant(t, &a).holds(q.at, holds.TenantSnoozed, holds.TenantRate, holds.TenantBudget)
	}
	return set
}

// shownHolds returns the reasons that a status shows for all jobs of a share. Unlike shareHolds, it includes storage and
// a quarantine in the moments in which they let one job through.
func (q *Queue) shownHolds(s *share) holds.Set {
	slowed := s.held.Has(holds.TenantStorage) || q.storage.tenants[s.key].slows(s)
	return q.shareHolds(s) | holds.TenantStorage.If(slowed) | holds.Quarantine.If(s.tenant.quarantined)
}

// isOrderBlocked reports whether the first job of an ordered share waits for a lock, a paused kind or isolation.
func (q *Queue) isOrderBlocked(s *share) bool {
	return q.serial && s.locks.Blocked()+countIsolatedReady(&s.jobs.Counts) > 0
}

// isBacklogBehindOrder reports whether the jobs in an ordered share's backlog wait for an earlier job that is due.
func (q *Queue) isBacklogBehindOrder(s *share) bool {
	return q.serial && s.jobs.Count(jobs.Ready)+s.locks.Blocked() > 0
}

// holdsAmong returns the reasons that apply to any of the tenant's jobs, apart from paused kinds and the reasons of the
// whole queue.
func (q *Queue) holdsAmong(t *tenant) (set holds.Set) {
	for _, s := range t.shares {
		own := q.shownHolds(s) | holds.Order.If(q.isBacklogBehindOrder(s) && s.waiting() > 1)
		if s.waiting() == 0 {
			own &^= holds.Order.If(true) | holds.KeepingSlots
		}
		set |= own
	}
	return set | holds.Isolation.If(!t.quarantined && t.sum(countIsolatedReady) > 0) | holds.Lock.If(t.blocked() > 0)
}

// jobHolds returns the reasons that keep the share's job seq from starting, apart from its lock and its kind.
func (q *Queue) jobHolds(s *share, seq uint64) holds.Set {
	set, j := q.queueHolds(s.level)|q.shownHolds(s), q.jobs.Get(seq)
	if j == nil {
		return set | holds.Order.If(q.isBacklogBehindOrder(s) && !q.locks.table.IsBlocked(seq))
	}
	set |= holds.Isolation.If(j.Isolation != journal.Shared)
	return set.Blocking(jobs.ExemptionOf(q.state.Back[seq].Past))
}

// timerOf returns why the requeued job seq waits for a time.
func (q *Queue) timerOf(seq uint64) holds.Reason {
	switch past := q.state.Back[seq].Past; {
	case past.Pause.Waits(), past.Room != 0:
		return past.Pause.Hold()
	case q.locks.awaitsFirstStart(seq) && past.Scope == 0:
		return holds.Delay
	}
	return holds.Backoff // the other pauses have no time of their own, so such a job was put off
}
