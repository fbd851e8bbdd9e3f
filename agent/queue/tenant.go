package queue

import (
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
)

// tenant is a key over all levels. It exists while it has jobs; what has to outlast that is in its account.
type tenant struct {
	key         string
	plan        config.Plan
	planVersion uint32 // see reload
	maxInFlight int    // messages in flight; 0: any number
	bucket      tokenBucket
	lastWeight  fairshare.Weight // on the latest message that had one; for status
	shares      []*share         // by ascending level

	nextStart   journal.Instant // no job starts earlier; see accounts.updateNextStart
	timerAt     journal.Instant // of its earliest timer
	timerLevel  int             // the highest level that has this timer
	quarantined bool            // its jobs run alone, one at a time in each level
	capped      bool            // it has as many jobs in flight as it may; see recap

	crashStats crashStats

	dirty bool // see census
	ranks [numRankings]rank
}

func (t *tenant) name() string           { return t.key }
func (t *tenant) rankIn(which int) *rank { return &t.ranks[which] }

// sum adds up a count over the tenant's levels.
func (t *tenant) sum(count func(*jobs.Counts) int) (n int) {
	for _, s := range t.shares {
		n += count(&s.jobs.Counts)
	}
	return n
}

func (t *tenant) inFlight() int { return t.sum((*jobs.Counts).InFlight) }

// waiting is how many jobs of a tenant could be handed out, as far as is known.
func (t *tenant) waiting() (n int) {
	for _, s := range t.shares {
		n += s.waiting()
	}
	return n
}

// blocked is how many of those are known to wait for a lock.
func (t *tenant) blocked() (n int) {
	for _, s := range t.shares {
		n += min(s.locks.Blocked(), s.waiting())
	}
	return n
}

// updateCapped compares what a tenant has in flight with its limit, and reports whether the limit has begun or ceased to bind.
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

// saveAccount stores the account of a key that may have no jobs, and refreshes its tenant.
func (q *Queue) saveAccount(key string, a journal.Account) {
	t := q.tenantOf(key)
	if t == nil {
		t = &tenant{key: key, plan: q.def.Plans[q.PlanOf(key)]}
	}
	q.accounts.save(t, key, a)
	q.refreshTenant(t)
}
