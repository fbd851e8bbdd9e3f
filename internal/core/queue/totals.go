package queue

import (
	"math"
	"slices"

	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
)

// tenantTotals keeps sums and rankings over all tenants, for status reports, for estimates and for giving way. A change
// only marks its tenant as dirty, and the next query recounts the dirty tenants. The cost of a query is therefore
// proportional to the changes since the last query, however many tenants there are.
type tenantTotals struct {
	dirty   []*tenant
	levels  []levelTotals
	bySize  ranking[*tenant] // tenants that have jobs, by number of jobs
	byHeld  ranking[*tenant] // tenants that a limit holds back, by number of waiting jobs
	byAge   ranking[*tenant] // tenants that have runnable jobs, by age of the oldest job
	unkeyed keyCount
}

// levelTotals keeps sums and rankings over the shares of one priority level.
type levelTotals struct {
	demand
	arrivals  arrivals
	newest    uint64          // the sequence of the latest arrival; 0 if there was none since the stream was listed
	byBacklog ranking[*share] // shares with jobs in line, by the number of those jobs
	byNeed    ranking[*share] // shares with runnable jobs, the fewest slots by weight first; empty unless jobs give way
}

// demand describes the waiting jobs of one share, or of all shares of a level.
type demand struct {
	// runnable counts the jobs that no tenant limit holds back, by the exemption that the whole queue may require.
	runnable [holds.FromAll]int32
	inLine   int // jobs that neither a pause nor a lock holds back
	// weight is the sum of the weights of the tenants that have jobs in line, in the unit of [fairshare.Weight].
	weight int64
}

// runnableWith returns how many of the jobs could start while the whole queue requires the given exemption.
func (d *demand) runnableWith(required holds.Exemption) int {
	if required == holds.FromAll {
		return 0
	}
	return int(d.runnable[required])
}

// runnableIn returns how many of a level's jobs could start if there were enough slots. Call recount first.
func (q *Queue) runnableIn(level int) int {
	required := q.requiredByQueue()
	n := q.totals.levels[level].runnableWith(required)
	if required == holds.NotExempt {
		n += q.pooled.waitingIn(level)
	}
	return n
}

// These constants index share.ranks, which holds the share's position in each ranking of its level.
const (
	backlogRanking = iota
	needRanking
	numShareRankings
)

// count replaces the share's part in the level's sums, and updates its rankings. need is its score in byNeed.
func (l *levelTotals) count(s *share, d demand, need int64) {
	for required := range holds.FromAll {
		l.runnable[required] += d.runnable[required] - s.demand.runnable[required]
	}
	l.inLine += d.inLine - s.demand.inLine
	l.weight += d.weight - s.demand.weight
	s.demand = d
	l.byBacklog.set(s, int64(d.inLine))
	l.byNeed.set(s, need)
}

// These constants index tenant.ranks, which holds the tenant's position in each ranking.
const (
	sizeRanking = iota
	heldRanking
	ageRanking
	numRankings
)

func newTenantTotals(levels int) tenantTotals {
	empty := levelTotals{byBacklog: ranking[*share]{which: backlogRanking}, byNeed: ranking[*share]{which: needRanking}}
	return tenantTotals{
		levels:  slices.Repeat([]levelTotals{empty}, levels),
		bySize:  ranking[*tenant]{which: sizeRanking},
		byHeld:  ranking[*tenant]{which: heldRanking},
		byAge:   ranking[*tenant]{which: ageRanking},
		unkeyed: keyCount{byKey: map[string]*countedKey{}},
	}
}

// markDirty queues the tenant for the next recount, because its jobs or limits may have changed.
func (c *tenantTotals) markDirty(t *tenant) {
	if !t.dirty {
		t.dirty = true
		c.dirty = append(c.dirty, t)
	}
}

// recount brings the totals and rankings up to date by recounting every tenant that is marked as dirty.
func (q *Queue) recount() {
	q.reviewSpare()
	q.refreshLockOffers()
	for _, t := range q.totals.dirty {
		t.dirty = false
		q.recountTenant(t)
	}
	q.totals.dirty = nil
}

// recountTenant recomputes how many of the tenant's jobs could start in each priority level. It also updates the
// tenant's position in the rankings for status reports: by number of jobs, by number of jobs held back, and by age of
// the oldest runnable job.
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
		waiting, d := s.waiting(), demand{}
		size += int64(waiting + s.jobs.Len() - s.jobs.Count(jobs.Ready))
		unblocked := max(waiting-s.locks.Blocked(), 0)
		if unblocked > 0 && !q.isKeyPaused(t.key) {
			d.inLine, d.weight = unblocked, int64(q.currentWeight(t))
		}
		// More workers would start the jobs that leave slots free, so they are runnable. They are not stuck, so they have no age.
		if first := s.firstRunnable(); (first != 0 || s.suspended) && waiting > 0 {
			for byQueue := range holds.FromAll {
				n := min(unblocked, capacity)
				if required := max(byQueue, s.requiredWithMoreSlots()); required != holds.NotExempt {
					n = min(n, s.jobs.CountExempt(required))
				}
				d.runnable[byQueue] = int32(n)
			}
			capacity -= d.runnableWith(holds.NotExempt)
			if first != 0 {
				age = max(age, math.MaxInt64-int64(first))
			}
		}
		c.levels[s.level].count(s, d, q.needOf(t, d))
	}
	if limits := q.holdsAmong(t) &^ holds.Pauses; limits != 0 {
		held = int64(t.countHeld(limits.First()))
	}
	c.bySize.set(t, size)
	c.byHeld.set(t, held)
	c.byAge.set(t, age)
}

// firstRunnable returns the sequence of the oldest job that could start now, among this tenant's jobs at this priority
// level. If that job has not been read yet, the result is a lower bound. It returns 0 if there is no such job.
func (s *share) firstRunnable() (seq uint64) {
	if s.awake {
		seq = s.order
	}
	for _, degree := range isolationDegrees {
		if first := s.jobs.FirstReady(degree, s.required); s.inLane[degree] && (seq == 0 || first < seq) {
			seq = first
		}
	}
	return seq
}
