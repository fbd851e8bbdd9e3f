package queue

import (
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/spare"
)

// tenant holds the scheduling state of one tenant across all priority levels. It exists only while the tenant has jobs.
// State that must last longer is in the tenant's [journal.Account].
type tenant struct {
	key         string
	plan        config.Plan
	planVersion uint32           // the reload.version at which plan was looked up
	lastWeight  fairshare.Weight // from the latest message that had a weight; for status
	maxInFlight int              // 0 means no limit
	bucket      tokenBucket
	shares      []*share // by ascending level

	nextStart   journal.Instant // no job starts before this time; see accounts.updateNextStart
	timerAt     journal.Instant // when its earliest timer fires
	timerLevel  int32           // the highest level whose heap has that timer
	quarantined bool            // its jobs run alone, one at a time in each level
	capped      bool            // it is at maxInFlight; see updateCapped
	dirty       bool            // it is listed in tenantTotals.dirty
	busy        bool            // it is listed in spareSlots.busy

	spare      spare.Tenant
	crashStats crashStats
	ranks      [numRankings]rank
}

func (t *tenant) name() string           { return t.key }
func (t *tenant) rankIn(which int) *rank { return &t.ranks[which] }

// sum adds up one of the tenant's job counts over all priority levels. The callback extracts that count from each
// level's counters.
func (t *tenant) sum(count func(*jobs.Counts) int) (n int) {
	for _, s := range t.shares {
		n += count(&s.jobs.Counts)
	}
	return n
}

func (t *tenant) inFlight() int { return t.sum((*jobs.Counts).InFlight) }

// waiting returns the number of the tenant's jobs that wait for their first attempt, or for a retry that is due.
func (t *tenant) waiting() (n int) {
	for _, s := range t.shares {
		n += s.waiting()
	}
	return n
}

// blocked returns the number of the tenant's waiting jobs that are known to be blocked on a lock.
func (t *tenant) blocked() (n int) {
	for _, s := range t.shares {
		n += min(s.locks.Contending(), s.waiting())
	}
	return n
}

// updateCapped recomputes whether the tenant is at its limit of jobs in flight, and reports whether that has changed.
func (q *Queue) updateCapped(t *tenant) bool {
	capped := t.maxInFlight > 0 && t.inFlight() >= t.maxInFlight
	if capped == t.capped {
		return false
	}
	t.capped = capped
	if capped {
		q.cappedTenants++
	} else {
		q.cappedTenants--
	}
	return true
}

// saveAccount stores the given tenant's account, and updates the scheduler. It also works for a tenant that has no
// jobs.
func (q *Queue) saveAccount(key string, a journal.Account) {
	t := q.tenantOf(key)
	if t == nil {
		t = &tenant{key: key, plan: q.def.Plans[q.PlanOf(key)]}
	}
	q.accounts.save(t, key, a)
	q.refreshTenant(t)
}
