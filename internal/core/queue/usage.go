package queue

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Usage holds the activity counters of a queue, a level or a tenant, as status shows them.
type Usage = api.Usage

const (
	halfLife = 30 * time.Second
	// maxIdleMeters limits how many tenants without jobs in flight keep a usage meter. At the limit, the half with the
	// least recent worker time is dropped.
	maxIdleMeters = 1 << 14
)

// meter accumulates the Usage of a queue, a level, a tenant or a kind. No scheduling decision depends on it.
type meter struct {
	Usage
	key     string
	running int
	weight  fairshare.Weight // the weight of the job that started last; 0 if it had none
	at      journal.Instant  // worker time is counted up to this time
	peaks   peaks
	// Usage counts runs. These two are its parts that pauses have added to Ended and to RecentStarts.
	pauses        uint64
	recentResumes float64
	failedInARow  int // failed attempts since the last ack
	ackedAt       journal.Instant
}

func newMeter(now journal.Instant, key string) *meter {
	return &meter{Since: now.Time(), key: key, at: now}
}

// update brings the meter up to the given time. It adds the worker time used since the last call, and decays the
// counters of recent activity by halving them once per halfLife. All meters halve at the same instants, so their
// counters can be added up.
func (m *meter) update(now journal.Instant) {
	if now == m.at {
		return
	}
	const period = journal.Instant(halfLife)
	held := func(d journal.Instant) float64 { return float64(m.running) * float64(d) / float64(time.Second) }
	m.WorkerSeconds += held(now - m.at)
	if halvings := now/period - m.at/period; halvings > 0 {
		left := math.Ldexp(1, -int(halvings))
		m.RecentStarts *= left
		m.recentResumes *= left
		m.RecentEnded *= left
		m.RecentFailed *= left
		m.RecentRunSeconds *= left
		m.RecentSnoozed *= left
		m.RecentSeconds = (m.RecentSeconds+held(period-m.at%period))*left + held(period)*(1-2*left)
		m.at = now - now%period
	}
	m.RecentSeconds += held(now - m.at)
	m.at = now
}

// read returns a copy of the counters as of now, or nil if m is nil.
func (m *meter) read(now journal.Instant) *Usage {
	if m == nil {
		return nil
	}
	m.update(now)
	u := m.Usage
	u.PeakWaitSeconds, u.PeakAgeSeconds = m.peaks.read(now)
	return &u
}

// meters holds the usage meters of the queue, its levels and its busiest tenants. Tenants are metered even if the
// scheduler does not track them separately.
type meters struct {
	queue   *meter
	levels  []*meter
	tenants map[string]*meter
	last    *meter // caches the latest lookup in tenants
	busy    int    // how many tenants had jobs in flight at the last eviction

	kinds  map[string]*meter // the meter "" also has the jobs that an earlier leader has started
	kindOf map[uint64]string // the kinds of the running jobs that have one
	// succeedsUntil is the time until which the latest acks show that some worker is succeeding.
	succeedsUntil journal.Instant
}

// reset sets every meter's number of running jobs to zero, but keeps the counters. It creates the queue's and the
// levels' meters if they are missing.
func (u *meters) reset(now journal.Instant, levels int) {
	if u.queue == nil {
		u.queue, u.tenants = newMeter(now, ""), map[string]*meter{}
		u.kinds, u.kindOf = map[string]*meter{"": newMeter(now, "")}, map[uint64]string{}
		u.succeedsUntil = now.Add(successLife)
	}
	for len(u.levels) < levels {
		u.levels = append(u.levels, newMeter(now, ""))
	}
	all := slices.AppendSeq(append([]*meter{u.queue}, u.levels...), maps.Values(u.kinds))
	for _, m := range slices.AppendSeq(all, maps.Values(u.tenants)) {
		m.update(now)
		m.running = 0
	}
}

// forJob returns the usage meters in which a job is counted: those of the queue, of its priority level, of its tenant
// and of its kind. It brings each meter up to date, and creates it if necessary.
func (u *meters) forJob(now journal.Instant, seq uint64, level int, key string) [4]*meter {
	if u.last == nil || u.last.key != key {
		u.last = u.tenants[key]
	}
	if u.last == nil {
		u.evictIdle(now)
		u.last = newMeter(now, key)
		u.tenants[key] = u.last
	}
	all := [...]*meter{u.queue, u.levels[level], u.last, u.forKind(now, u.kindOf[seq])}
	for _, m := range all {
		m.update(now)
	}
	return all
}

// evictIdle bounds the memory that usage meters take. Once about maxIdleMeters tenants have a meter but no running job,
// it drops the meters of the least busy ones.
func (u *meters) evictIdle(now journal.Instant) {
	if len(u.tenants) < maxIdleMeters+u.busy {
		return
	}
	idle := make([]*meter, 0, len(u.tenants))
	for _, m := range u.tenants { // sorted below
		if m.running == 0 {
			m.update(now)
			idle = append(idle, m)
		}
	}
	u.busy = len(u.tenants) - len(idle)
	slices.SortFunc(idle, compareByRecentTime)
	for _, m := range idle[min(len(idle), maxIdleMeters/2):] {
		delete(u.tenants, m.key)
	}
}

func compareByRecentTime(a, b *meter) int {
	if a.RecentSeconds != b.RecentSeconds {
		return cmp.Compare(b.RecentSeconds, a.RecentSeconds)
	}
	return cmp.Compare(a.key, b.key)
}

// busiest returns the n tenants with the most recent worker time.
func (u *meters) busiest(now journal.Instant, n int) (top []*meter) {
	if n <= 0 {
		return nil
	}
	for _, m := range u.tenants { // order does not matter: top is kept sorted
		if m.update(now); len(top) < n || compareByRecentTime(m, top[n-1]) < 0 {
			i, _ := slices.BinarySearchFunc(top, m, compareByRecentTime)
			top = slices.Insert(top[:min(len(top), n-1)], i, m)
		}
	}
	return top
}

func (u *meters) resume(now journal.Instant, seq uint64, level int, key string) {
	for _, m := range u.forJob(now, seq, level, key) {
		m.running++
	}
}

// jobSeconds returns the mean time of the recent jobs, including those that are still running. It blends in two jobs of
// the given typical time, because a few jobs say little. It returns that time if m is nil.
func (m *meter) jobSeconds(now journal.Instant, typical float64) float64 {
	const blended = 2
	if m == nil {
		return typical
	}
	m.update(now)
	return (m.RecentSeconds + blended*typical) / (m.RecentStarts - m.recentResumes + blended)
}

// jobCost returns the mean cost of the ended jobs, blended with one job of the given typical cost.
func (m *meter) jobCost(typical float64) float64 {
	if m == nil {
		return typical
	}
	return (float64(m.Cost) + typical) / (float64(m.Ended-m.pauses) + 1)
}

// start counts the start of a job. wait is how long the job has waited for this attempt, and age is the time since it
// was stored. resumes is true if the job continues after a pause.
func (u *meters) start(now journal.Instant, got *Taken, wait, age time.Duration, resumes bool) {
	if got.Kind != "" {
		u.kindOf[got.Seq] = got.Kind
	}
	for _, m := range u.forJob(now, got.Seq, got.Level, got.Key) {
		m.weight = got.Weight
		m.running++
		m.Started++
		m.RecentStarts++
		if resumes {
			m.recentResumes++
		}
		m.WaitSeconds += wait.Seconds()
		m.AgeSeconds += age.Seconds()
		m.peaks.note(now, wait, age)
	}
}

func (u *meters) end(now journal.Instant, seq uint64, level int, key string, held time.Duration) {
	for _, m := range u.forJob(now, seq, level, key) {
		m.running--
		m.Ended++
		m.RunSeconds += held.Seconds()
	}
	delete(u.kindOf, seq)
}

// settle counts the result and the cost of a delivery in the usage meters of the queue, of the job's priority level, of
// its tenant and of its kind.
func (u *meters) settle(now journal.Instant, j *jobs.Job, key string, s *Settlement, cost int64) {
	held := max(now.Sub(j.Since), 0).Seconds()
	result := s.Result
	if s.Failed && result == Ack {
		result = Nack
	}
	if result == Ack {
		u.succeedsUntil = max(u.succeedsUntil, now.Add(successLife+2*now.Sub(j.Since)))
	}
	for _, m := range u.forJob(now, j.Seq, j.Group.Level, key) {
		if result != Snooze && result != Unused {
			m.RecentEnded++
			m.RecentRunSeconds += held
		}
		m.Cost += uint64(cost)
		switch result {
		case Ack:
			m.Acked++
			m.failedInARow, m.ackedAt = 0, now
		case Snooze:
			m.Snoozed++
			m.RecentSnoozed++
			m.SnoozedSeconds += held
		case TimedOut:
			m.TimedOut++
			fallthrough
		case Nack, Reject, Lost:
			m.Failed++
			m.RecentFailed++
			m.failedInARow++
		}
		if s.Pause != 0 {
			m.pauses++
		}
		if s.Crashed {
			m.Crashed++
		}
	}
}

// forget clears the given tenant's usage counters. If the tenant still has running jobs, their number is kept.
func (u *meters) forget(key string) {
	m := u.tenants[key]
	if m == nil {
		return
	}
	if m.running > 0 {
		*m = meter{Since: m.at.Time(), key: key, running: m.running, at: m.at}
		return
	}
	delete(u.tenants, key)
	u.last = nil
}
