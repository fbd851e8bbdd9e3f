package queue

import (
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobs"
)

// tenantTotals keeps sums and rankings over all tenants. A change only marks its tenant; the next question recounts the marked ones. So a
// question costs in proportion to what has changed since the last one, however many tenants there are.
type tenantTotals struct {
	dirty    []*tenant
	runnable []int            // by level: jobs that no limit of their tenant holds
	bySize   ranking[*tenant] // tenants that have jobs
	byHeld   ranking[*tenant] // tenants that a limit holds, by what waits
	byAge    ranking[*tenant] // tenants with runnable jobs, by the oldest one
	unkeyed  keyCount
}

// The rankings in which a tenant has a standing.
const (
	sizeRanking = iota
	heldRanking
	ageRanking
	numRankings
)

func newTenantTotals(levels int) tenantTotals {
	return tenantTotals{
		runnable: make([]int, levels),
		bySize:   ranking[*tenant]{which: sizeRanking},
		byHeld:   ranking[*tenant]{which: heldRanking},
		byAge:    ranking[*tenant]{which: ageRanking},
		unkeyed:  keyCount{byKey: map[string]*countedKey{}},
	}
}

// markDirty notes that a tenant's jobs or limits may have changed.
func (c *tenantTotals) markDirty(t *tenant) {
	if !t.dirty {
		t.dirty = true
		c.dirty = append(c.dirty, t)
	}
}

// recount brings the census up to date.
func (q *Queue) recount() {
	q.refreshLockOffers()
	for _, t := range q.totals.dirty {
		t.dirty = false
		q.recountTenant(t)
	}
	q.totals.dirty = nil
}

func (q *Queue) recountTenant(t *tenant) {
	c := &q.totals
	capacity := t.bucket.capToBurst(math.MaxInt)
	if t.maxInFlight > 0 {
		capacity = max(min(capacity, t.maxInFlight-t.inFlight()), 0)
	}
	if t.quarantined {
		capacity = min(capacity, 1)
	}
	var size, held, age int64
	for _, s := range t.shares {
		waiting, runnable := s.waiting(), 0
		size += int64(waiting + s.jobs.Len() - s.jobs.Count(jobs.Ready))
		held += int64(waiting)
		if first := s.firstRunnable(); first != 0 && waiting > 0 {
			runnable = min(max(waiting-s.locks.Blocked(), 0), capacity)
			capacity -= runnable
			age = max(age, math.MaxInt64-int64(first))
		}
		c.runnable[s.level] += runnable - s.runnable
		s.runnable = runnable
	}
	switch q.tenantLimit(t) {
	case "":
		held = 0
	case api.HeldByLock:
		held = int64(t.blocked())
	case api.HeldBySnooze: // the job that caused it may be the only one
		held += int64(t.sum(countLater))
	}
	c.bySize.set(t, size)
	c.byHeld.set(t, held)
	c.byAge.set(t, age)
}

// firstRunnable returns the sequence of a share's oldest job that could start, or a lower bound of it; 0 if there is none.
func (s *share) firstRunnable() (seq uint64) {
	if s.awake {
		seq = s.order
	}
	for _, degree := range isolationDegrees {
		if first := s.jobs.NextReady(degree, 0); s.inLane[degree] && (seq == 0 || first < seq) {
			seq = first
		}
	}
	return seq
}
