package queue

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/fairshare"
)

// arrivals counts the recent publishes to a share or a level, for forecasts. Its counters are halved once per halfLife,
// like those of a meter. The zero value has counted nothing.
type arrivals struct {
	jobs float64
	// newcomers adds up the weights of the tenants that published while they had no job in the level.
	newcomers float64
	period    int64 // the number of the halfLife to which the counters were last brought
}

func (a *arrivals) update(now journal.Instant) {
	if period := int64(now) / int64(halfLife); period != a.period {
		left := math.Ldexp(1, -int(period-a.period))
		*a = arrivals{a.jobs * left, a.newcomers * left, period}
	}
}

// add counts one job. newcomer is its tenant's weight if the tenant had no job in the level, and otherwise 0.
func (a *arrivals) add(now journal.Instant, newcomer fairshare.Weight) {
	a.update(now)
	a.jobs++
	a.newcomers += inOnes(newcomer)
}

// rates returns both counters as amounts per second.
func (a *arrivals) rates(now journal.Instant) (jobs, newcomers float64) {
	a.update(now)
	// At a steady rate, a counter covers the time since it was last halved, and one halfLife before that.
	seconds := (halfLife + time.Duration(now)%halfLife).Seconds()
	return a.jobs / seconds, a.newcomers / seconds
}

// countArrival counts a job that was published to the share. first is true if no job was waiting on its subject.
func (q *Queue) countArrival(s *share, first bool) {
	var newcomer fairshare.Weight
	if first && s.jobs.Len() == 0 {
		newcomer = q.currentWeight(s.tenant)
	}
	s.arrivals.add(q.at, newcomer)
	q.totals.levels[s.level].arrivals.add(q.at, newcomer)
}
