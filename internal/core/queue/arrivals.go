package queue

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// arrivalHalfLife is longer than the half-life of the meters. Jobs arrive in bursts, and a short window holds too few of
// them to give a steady rate.
const arrivalHalfLife = 2 * time.Minute

// arrivals counts the recent publishes to a share or a level, for forecasts. Its counters are halved once per
// arrivalHalfLife. The zero value has counted nothing. Every share has one, so the fields are no wider than necessary.
type arrivals struct {
	jobs float64
	// newcomers adds up the weights of the tenants that published while they had no job in the level.
	newcomers float32
	period    int32 // the number of the half-life to which the counters were last brought
}

func (a *arrivals) update(now journal.Instant) {
	if period := int32(time.Duration(now) / arrivalHalfLife); period != a.period {
		left := math.Ldexp(1, -int(period-a.period))
		*a = arrivals{a.jobs * left, a.newcomers * float32(left), period}
	}
}

// add counts one job. newcomer is its tenant's weight if the tenant had no job in the level, and otherwise 0.
func (a *arrivals) add(now journal.Instant, newcomer fairshare.Weight) {
	a.update(now)
	a.jobs++
	a.newcomers += float32(inOnes(newcomer))
}

// subtract removes the counts of a part, such as one share of a level. It brings both up to date first.
func (a *arrivals) subtract(now journal.Instant, part arrivals) {
	a.update(now)
	part.update(now)
	a.jobs, a.newcomers = max(a.jobs-part.jobs, 0), max(a.newcomers-part.newcomers, 0)
}

// rates predicts both counters as amounts per second. It leaves out the given number of jobs that still wait. A forecast
// counts those as a backlog, and would otherwise expect every burst to repeat itself for ever.
func (a *arrivals) rates(c *clock, waiting int) (jobs, newcomers float64) {
	now := c.at
	if a.update(now); a.jobs <= float64(waiting) {
		return 0, 0
	}
	// At a steady rate, a counter covers the time since it was last halved, and one half-life before that.
	// A new leader has counted for less time. Its first seconds are spread out, so that they do not look like a flood.
	window := min(arrivalHalfLife+time.Duration(now)%arrivalHalfLife, max(c.elapsed(), halfLife))
	jobs = (a.jobs - float64(waiting)) / window.Seconds()
	return jobs, jobs * float64(a.newcomers) / a.jobs
}

// countArrival counts a job that was published to the share with the given sequence. first is true if no job was waiting
// on its subject.
func (q *Queue) countArrival(s *share, seq uint64, first bool) {
	var newcomer fairshare.Weight
	if first && s.jobs.Len() == 0 {
		newcomer = q.currentWeight(s.tenant)
	}
	s.arrivals.add(q.at, newcomer)
	q.totals.levels[s.level].countArrival(q.at, seq, newcomer)
}

func (l *levelTotals) countArrival(now journal.Instant, seq uint64, newcomer fairshare.Weight) {
	l.arrivals.add(now, newcomer)
	l.newest = seq
}
