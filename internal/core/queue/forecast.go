package queue

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/estimate"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// listedShares is how many of a level's largest backlogs a forecast treats one by one. The others are added up.
	listedShares = 32
	// lockSample is how many jobs of each of those backlogs are checked for locks.
	lockSample = 32
	// minEndedJobs is how many jobs must have ended before their times are used to predict a start.
	minEndedJobs = 20
	// minJobSeconds is the least time that a job is assumed to take. It keeps divisions finite.
	minJobSeconds = 1e-6
)

// Forecast sets the Place, ExpectedAt and AtLeast fields of a waiting job, whose Ahead and HeldBack fields must be
// current. It leaves them unset if a pause, a lock, storage or crash isolation holds the job back, because nothing says how long
// that lasts. Its cost does not depend on the number of tenants.
func (q *Queue) Forecast(now time.Time, job *api.Job) {
	q.advance(now)
	if h := job.HeldBack; h != nil && holds.IsOpenEnded(h.Because) {
		return
	}
	t := q.tenantOf(job.Key)
	if t == nil || q.shares[shareKey{job.Priority, t.key}] == nil { // the job has just ended, or the queue is being listed
		return
	}
	s := q.shares[shareKey{job.Priority, t.key}]
	if q.isOrderBlocked(s) { // it waits for a job that has one of those reasons
		return
	}
	q.recount()
	line := newForecast(q, s, job).line()
	job.Place, job.AtLeast = new(line.Place()), *job.Ahead >= api.MaxJobsAhead
	if all := q.usage.queue; all.Acked+all.Failed >= minEndedJobs {
		job.ExpectedAt = q.now.Add(line.Wait()).UTC()
	}
}

// forecast summarises the queue for package estimate, from the point of view of one waiting job.
type forecast struct {
	*Queue
	own   *share
	seq   uint64
	key   string
	ahead float64
	// meanSeconds and meanCost describe the jobs of the whole queue.
	meanSeconds, meanCost float64
}

func newForecast(q *Queue, own *share, job *api.Job) *forecast {
	all := q.usage.queue
	return &forecast{
		Queue: q, own: own, seq: job.Seq, key: job.Key, ahead: float64(max(*job.Ahead-own.locks.Blocked(), 0)),
		meanSeconds: max(all.jobSeconds(q.at, all.RunSeconds/max(float64(all.Ended-all.pauses), 1)), minJobSeconds), meanCost: all.jobCost(1),
	}
}

func (f *forecast) line() *estimate.Line {
	line := &estimate.Line{
		Ahead: f.ahead, JobSeconds: f.secondsOf(f.key), Limits: f.limitsOf(f.own.tenant),
		QueueLimits: f.queueLimits(), Slots: float64(max(f.jobs.InFlight(), 1)),
	}
	if f.state.Back[f.seq].Past.Pause.Interrupts() { // it is first in its line, and needs no rate or budget
		line.Ahead, line.Limits, line.QueueLimits = 0, nil, nil
	}
	for level := range f.own.level {
		line.Others = append(line.Others, f.groupsOf(level)...)
		if s := f.shares[shareKey{level, f.own.key}]; s != nil {
			line.Urgent += float64(s.demand.inLine)
		}
	}
	if f.def.FairShare.Enabled {
		line.Others = append(line.Others, f.groupsOf(f.own.level)...)
		return line
	}
	older := f.olderJobsOfOthers()
	line.Others = append(line.Others, estimate.Group{Waiting: older, Turns: older, JobSeconds: f.meanSeconds})
	return line
}

// groupsOf describes the other tenants of one level: those with the largest backlogs, and then the rest.
func (f *forecast) groupsOf(level int) (groups []estimate.Group) {
	totals := &f.totals.levels[level]
	rest := remainder{demand: totals.demand, tenants: totals.byBacklog.Len(), arrivals: totals.arrivals}
	pooled := f.pooled.waitingIn(level)
	rest.tenants += pooled
	rest.inLine += pooled
	rest.weight += int64(pooled) * int64(f.pooledWeight(level))
	if level == f.own.level {
		rest.subtract(f.own, f.at)
	}
	for _, s := range totals.byBacklog.top(listedShares) {
		if s == f.own || !f.keyed {
			continue
		}
		arrivals, _ := s.arrivals.rates(&f.clock, s.demand.inLine)
		groups = append(groups, estimate.Group{
			Waiting: float64(s.demand.inLine) * f.unlockedFraction(s), Arrivals: arrivals,
			JobSeconds: f.secondsOf(s.key), Turns: f.turnsOf(s), Limits: f.limitsOf(s.tenant),
		})
		rest.subtract(s, f.at)
	}
	return append(groups, f.groupsOfRest(level, rest)...)
}

// remainder is what is left of a level's totals, without the tenants that a forecast treats one by one.
type remainder struct {
	demand
	tenants  int
	arrivals arrivals
}

func (r *remainder) subtract(s *share, now journal.Instant) {
	r.arrivals.subtract(now, s.arrivals)
	r.inLine, r.weight = r.inLine-s.demand.inLine, r.weight-s.demand.weight
	if s.demand.inLine > 0 {
		r.tenants--
	}
}

// groupsOfRest returns two groups: the jobs that the remaining tenants have now, and those that will be published.
func (f *forecast) groupsOfRest(level int, rest remainder) []estimate.Group {
	seconds := f.usage.levels[level].jobSeconds(f.at, f.meanSeconds)
	present := estimate.Group{Waiting: float64(rest.inLine), JobSeconds: seconds, Turns: math.Inf(1)}
	arrivals, newcomers := rest.arrivals.rates(&f.clock, rest.inLine)
	future := estimate.Group{Arrivals: arrivals, JobSeconds: seconds, Turns: math.Inf(1)}
	if level == f.own.level {
		rounds := f.jobPass() / f.sizeOf(nil)
		// The passes of these tenants are unknown. Those that published first are taken to win the last round.
		present.Turns = rounds*inOnes(rest.weight) + float64(rest.tenants)*f.olderFraction()
		// On average, a tenant that arrives during the wait takes part in half of the rounds.
		future.Arrivals = min(arrivals, newcomers*rounds/2)
	}
	return []estimate.Group{present, future}
}

// unlockedFraction estimates which part of the share's jobs in line needs no lock that is taken. The queue finds that a
// job is blocked only when its turn comes, so this looks at a sample of the jobs in memory.
func (q *Queue) unlockedFraction(s *share) float64 {
	l := s.firstLine()
	if len(q.state.Locks)+len(q.locks.pausedKinds) == 0 || l == nil || l.Buffered() == 0 {
		return 1
	}
	sample, unlocked := l.Front(lockSample), 0
	for i := range sample {
		m := messageOf(&sample[i])
		if !q.locks.isPaused(m.Kind) && (m.Lock == "" || q.locks.table.UseOf(m.Lock).Holders < max(m.LockLimit, 1)) {
			unlocked++
		}
	}
	return float64(unlocked) / float64(len(sample))
}

// turnsOf returns how many jobs of another share can start before the job.
func (f *forecast) turnsOf(s *share) float64 {
	if s.level < f.own.level {
		return math.Inf(1)
	}
	return estimate.TurnsBefore(f.jobPass(), f.sched.lead(s), f.strideOf(s), s.order < f.seq)
}

// jobPass returns the virtual time at which the job's turn comes, counted from now.
func (f *forecast) jobPass() float64 { return f.sched.lead(f.own) + f.ahead*f.strideOf(f.own) }

// strideOf returns the virtual time that a typical job of the share uses.
func (f *forecast) strideOf(s *share) float64 {
	return f.sizeOf(f.usage.tenants[s.key]) / inOnes(f.currentWeight(s.tenant))
}

// sizeOf returns the mean size of the jobs that a meter has counted, in the unit by which tenants share the queue. With
// a nil meter, it returns the mean of the queue.
func (f *forecast) sizeOf(m *meter) float64 {
	switch f.def.FairShare.By {
	case config.ShareByTime:
		return m.jobSeconds(f.at, f.meanSeconds)
	case config.ShareByCost:
		return m.jobCost(f.meanCost)
	}
	return 1
}

// inOnes converts a weight, or a sum of weights, to the number that users write.
func inOnes[W fairshare.Weight | int64](w W) float64 { return float64(w) / float64(fairshare.One) }

func (f *forecast) secondsOf(key string) float64 {
	return f.usage.tenants[key].jobSeconds(f.at, f.meanSeconds)
}

// olderFraction estimates which part of the other tenants' waiting jobs in the job's level was published before it. It
// counts the unfinished jobs between the level's oldest and newest waiting jobs. Jobs of other levels among them are
// taken to be spread evenly.
func (f *forecast) olderFraction() float64 {
	_, oldest := f.oldestInBacklog(f.own.level)
	newest := f.totals.levels[f.own.level].newest
	if newest < f.seq {
		newest = f.Known()
	}
	before := func(seq uint64) float64 {
		return float64(f.state.Finished.MissingBelow(max(seq, oldest)) - f.state.Finished.MissingBelow(oldest))
	}
	others := max(before(newest+1)-float64(f.ownWaiting()), 1)
	return min(max((before(f.seq)-f.ahead)/others, 0), 1)
}

// olderJobsOfOthers estimates how many jobs of other tenants in the job's level were published before it.
func (f *forecast) olderJobsOfOthers() float64 {
	return f.olderFraction() * float64(max(f.totals.levels[f.own.level].inLine+f.pooled.waitingIn(f.own.level)-f.ownWaiting(), 0))
}

// ownWaiting returns how many jobs of the job's tenant wait in its level. If the queue does not track tenants
// separately, it counts only the job and those ahead of it.
func (f *forecast) ownWaiting() int {
	if f.keyed {
		return f.own.demand.inLine
	}
	return int(f.ahead) + 1
}

// limitsOf describes the tenant's snooze, rate, budget and limit of running jobs.
func (f *forecast) limitsOf(t *tenant) []estimate.Limit {
	if !f.keyed {
		return nil
	}
	limits := f.accountLimits(f.accounts.get(t.key), t.bucket, budgetOfPlan(&t.plan), t.nextStart, f.usage.tenants[t.key].jobCost(f.meanCost))
	if t.maxInFlight > 0 {
		limits = append(limits, estimate.Limit{Burst: float64(t.maxInFlight - t.inFlight()), PerSecond: float64(t.maxInFlight) / f.secondsOf(t.key)})
	}
	return limits
}

// queueLimits describes the snooze, rate and budget of the whole queue.
func (f *forecast) queueLimits() []estimate.Limit {
	return f.accountLimits(f.state.Ledger.Queue, f.accounts.bucket, budgetOfQueue(&f.def.Limits), f.accounts.throttle.end(), f.meanCost)
}

// accountLimits describes an account's token bucket and budget, for jobs of the given mean cost. No job starts before
// nextStart.
func (f *forecast) accountLimits(a journal.Account, bucket tokenBucket, b budget, nextStart journal.Instant, cost float64) []estimate.Limit {
	from := max(nextStart, f.at)
	delay := from.Sub(f.at).Seconds()
	limits := []estimate.Limit{{Delay: delay, Burst: math.Inf(1), PerSecond: 1}}
	if bucket.tokenInterval > 0 {
		limits = append(limits, estimate.Limit{Delay: delay, Burst: float64(bucket.tokensLeft(&a, from)), PerSecond: 1 / bucket.tokenInterval.Seconds()})
	}
	if b.Cost > 0 { // a job starts with any positive balance, so the last one is not paid for
		limits = append(limits, estimate.Limit{Delay: delay, Burst: float64(b.remaining(a, from)-1)/cost + 1, PerSecond: float64(b.Cost) / b.Per.Seconds() / cost})
	}
	return limits
}
