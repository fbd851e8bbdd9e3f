package capsule

import (
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// A worker that fails fast asks for jobs fastest, and would use up their attempts. So a failing capsule takes only an
// occasional job, called a probe, while another capsule can do the work. Bad jobs make healthy workers fail too. So after
// each failure the capsule asks the leader how such jobs fare elsewhere, and does not slow down if they are to blame.
const (
	// The pause between two probes doubles from firstProbePause to maxProbePause.
	firstProbePause = 50 * time.Millisecond
	maxProbePause   = time.Second
	// rivalPatience is how long a capsule stays slow although no other worker has succeeded. Their first jobs take time.
	rivalPatience = 30 * time.Second
	// stragglerTime is how long after the first failure an ack proves nothing, because its job may be older than the fault.
	stragglerTime = time.Second
	// streakLife is how long after the last failure a capsule forgets its failures.
	streakLife = 5 * time.Minute
	// healthyRunTime is how long a job must run to be a sign of health, in addition to twice the longest failure.
	healthyRunTime = time.Second
	// A take that finds only last attempts makes the next one lookAheadGrowth times as large, up to maxLookAhead jobs.
	lookAheadGrowth = 8
	maxLookAhead    = 1000
)

// streak describes a capsule's failed attempts in a row.
type streak struct {
	failures int
	last     time.Time     // when the last one was counted
	longest  time.Duration // the longest time for which one ran
	// healthyAt is when a running job will have lasted much longer than the failures did, or zero. Its ack may be hours
	// away, so from then on the capsule seems healthy, until it fails again.
	healthyAt    time.Time
	seemsHealthy bool
}

func (s *streak) noteStart(now time.Time) {
	if s.failures > 0 && s.healthyAt.IsZero() {
		s.healthyAt = now.Add(healthyRunTime + 2*s.longest)
	}
}

// slowdown is the state from which a capsule decides whether to take only probes from one queue.
type slowdown struct {
	hasRival   bool // another capsule asks for the queue's jobs, and is not failing
	failures   int  // the queue's part of the capsule's failed attempts in a row
	lifted     bool // the leader's last answer blamed the jobs, or said that nobody succeeds
	proven     bool // jobs like one that failed here have succeeded elsewhere meanwhile, so bad jobs are no excuse
	asking     bool
	since      time.Time // when the first of those attempts failed
	probePause time.Duration
	nextProbe  time.Time
	lookAhead  int // how many further jobs the next take asks for; see pickProbe
}

// SetFailingAfter sets after how many failed attempts in a row the capsule is failing. With 0 it never is.
func (c *Capsule) SetFailingAfter(n int) { c.update(func(time.Time) { c.failingAfter = n }) }

// SetHasRival tells the capsule whether another capsule that is not failing asks for the queue's jobs.
func (c *Capsule) SetHasRival(queue string, has bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.slow.hasRival = has })
}

// Failed counts a failed attempt of the job m. The jobs that one crash loses count as one attempt. wait is the time until
// the job's retry, or [queue.Backoff].
func (c *Capsule) Failed(m *broker.Message, how queue.Result, wait time.Duration) {
	c.updateSource(m.Queue, func(s *source, now time.Time) {
		s.active.failed = true
		if s.slow.failures++; s.slow.failures == 1 {
			s.slow.since, s.slow.proven = now, false
		}
		c.streak.longest = max(c.streak.longest, min(now.Sub(m.Assigned), streakLife))
		c.streak.healthyAt, c.streak.seemsHealthy = time.Time{}, false
		if how == queue.Lost && now.Sub(c.streak.last) < lossMergeWindow {
			return
		}
		c.streak.failures++
		c.streak.last = now
		c.reviewSlowdown(s, m)
		c.offerLease(s, longestWait(s, m, how, wait), now)
	})
}

// advanceFailures applies the time that has passed to the capsule's failures and trials.
func (c *Capsule) advanceFailures(now time.Time) {
	if c.streak.failures > 0 && now.Sub(c.streak.last) >= streakLife {
		c.endFailures()
	}
	if at := c.streak.healthyAt; !at.IsZero() && !now.Before(at) {
		c.streak.seemsHealthy = true
	}
	for _, s := range c.sources {
		s.trial.advance(now)
	}
}

// endFailures is called for each ack, and when the failures expire.
func (c *Capsule) endFailures() {
	if c.streak.failures == 0 {
		return
	}
	c.streak = streak{}
	for _, s := range c.sources {
		s.slow.failures, s.slow.probePause, s.slow.nextProbe, s.slow.lookAhead = 0, 0, time.Time{}, 0
	}
}

func (c *Capsule) failsJobs() bool {
	return c.failingAfter > 0 && c.streak.failures >= c.failingAfter && !c.streak.seemsHealthy
}

// isSuspect reports whether the capsule should leave the queue's jobs to others, unless the leader's answer says
// otherwise. A single active consumer never does, because nobody else could take them. It offers its lease instead.
func (c *Capsule) isSuspect(s *source) bool {
	return c.failsJobs() && s.slow.failures > 0 && s.slow.hasRival && !s.def.SingleActiveConsumer
}

func (c *Capsule) isSlowed(s *source) bool { return c.isSuspect(s) && !s.slow.lifted }

// takesOneJob reports whether the capsule may deliver only one job of each take.
func (c *Capsule) takesOneJob(s *source) bool { return c.isSlowed(s) || s.trial.active }

// reviewSlowdown asks the leader about jobs like m, unless a question is under way. The jobs are to blame if more of
// them have failed in a row than this capsule can account for, counting the results that are still on their way.
func (c *Capsule) reviewSlowdown(s *source, m *broker.Message) {
	if !c.isSuspect(s) || s.slow.asking || c.o.Outcomes == nil {
		return
	}
	s.slow.asking = true
	go func() {
		o, err := c.o.Outcomes(m)
		c.update(func(now time.Time) {
			if s.slow.asking = false; err != nil {
				return
			}
			if o == nil {
				s.slow.lifted = true
				return
			}
			failingFor := now.Sub(s.slow.since)
			s.slow.proven = s.slow.proven || o.SinceAck < failingFor-stragglerTime
			badJobs := !s.slow.proven && o.FailedInARow > s.slow.failures+c.concurrency
			s.slow.lifted = badJobs || !o.Succeeding && failingFor >= rivalPatience
		})
	}()
}

// pickProbe returns the one job of a take that a slowed capsule may give to a worker, or nil. It schedules the next probe.
//
// A slowed capsule does not get the last attempt of a job that has failed before. Retries go first, so its probes could
// otherwise use up all of one job's attempts. Those jobs stay first while the other workers are busy, so the next take
// asks for enough jobs to get past them.
func (c *Capsule) pickProbe(s *source, messages []*broker.Message, now time.Time) *broker.Message {
	if !c.isSlowed(s) || now.Before(s.slow.nextProbe) { // in that case, the take was sent before the capsule slowed down
		return nil
	}
	if len(messages) == 0 {
		s.slow.lookAhead = 0
		return nil
	}
	s.slow.probePause = min(max(2*s.slow.probePause, firstProbePause), maxProbePause)
	s.slow.nextProbe = now.Add(s.slow.probePause)
	for i, m := range messages {
		if m.Attempt <= 1 || m.Attempt != m.MaxAttempts {
			s.slow.lookAhead = min(2*i, maxLookAhead)
			return m
		}
	}
	s.slow.lookAhead = min(lookAheadGrowth*len(messages), maxLookAhead)
	c.reviewSlowdown(s, messages[0])
	return nil
}
