package capsule

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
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
)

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
}

// SetFailingAfter sets after how many failed attempts in a row the capsule is failing. With 0 it never is.
func (c *Capsule) SetFailingAfter(n int) { c.update(func(time.Time) { c.failingAfter = n }) }

// SetHasRival tells the capsule whether another capsule that is not failing asks for the queue's jobs.
func (c *Capsule) SetHasRival(queue string, has bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.slow.hasRival = has })
}

// Failed counts a failed attempt of the job m. The jobs that one crash loses count as one attempt.
func (c *Capsule) Failed(m *broker.Message, how queue.Result) {
	c.updateSource(m.Queue, func(s *source, now time.Time) {
		if s.slow.failures++; s.slow.failures == 1 {
			s.slow.since, s.slow.proven = now, false
		}
		if how == queue.Lost && now.Sub(c.lastFailure) < lossMergeWindow {
			return
		}
		c.failedInARow++
		c.lastFailure = now
		c.reviewSlowdown(s, m)
	})
}

// endFailures is called for each ack.
func (c *Capsule) endFailures() {
	if c.failedInARow == 0 {
		return
	}
	c.failedInARow, c.lastFailure = 0, time.Time{}
	for _, s := range c.sources {
		s.slow.failures, s.slow.probePause, s.slow.nextProbe = 0, 0, time.Time{}
	}
}

func (c *Capsule) failsJobs() bool { return c.failingAfter > 0 && c.failedInARow >= c.failingAfter }

// isSuspect reports whether the capsule should leave the queue's jobs to others, unless the leader's answer says
// otherwise. A single active consumer never does, because nobody else could take them.
func (c *Capsule) isSuspect(s *source) bool {
	return c.failsJobs() && s.slow.failures > 0 && s.slow.hasRival && !s.def.SingleActiveConsumer
}

func (c *Capsule) isSlowed(s *source) bool { return c.isSuspect(s) && !s.slow.lifted }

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

// mayDeliver reports whether a job that was just fetched may go to a worker, and schedules the next probe. A slowed
// capsule does not get the last attempt of a job that has failed before. Retries go first, so its probes could
// otherwise use up all of one job's attempts.
func (c *Capsule) mayDeliver(s *source, m *broker.Message, now time.Time) bool {
	if !c.isSlowed(s) {
		return true
	}
	if now.Before(s.slow.nextProbe) { // the job was requested before the capsule slowed down
		return false
	}
	s.slow.probePause = min(max(2*s.slow.probePause, firstProbePause), maxProbePause)
	s.slow.nextProbe = now.Add(s.slow.probePause)
	if m.Attempt > 1 && m.Attempt == m.MaxAttempts {
		c.reviewSlowdown(s, m)
		return false
	}
	return true
}
