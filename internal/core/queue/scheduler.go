package queue

import (
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/priority"
)

// scheduler chooses which tenant starts the next job. It picks a priority level first, and then a tenant with work in
// that level. Tenants share a level fairly, measured by number of jobs, by cost or by worker time. The "now" parameter
// of its methods is the time elapsed since the leader began.
type scheduler struct {
	levels *priority.Levels
	turns  []fairshare.Picker     // by level; nil when sharing by time
	times  []fairshare.TimePicker // by level; nil unless sharing by time
	byCost bool
	pooled *tenantPools
}

func newScheduler(def *config.Queue, pooled *tenantPools) *scheduler {
	c := &scheduler{levels: priority.NewLevels(def.Levels, def.StarvationGuard), pooled: pooled}
	if def.FairShare.Enabled && def.FairShare.By == config.ShareByTime {
		c.times = make([]fairshare.TimePicker, def.Levels)
		return c
	}
	c.turns = make([]fairshare.Picker, def.Levels)
	c.byCost = def.FairShare.Enabled && def.FairShare.By == config.ShareByCost
	return c
}

// wake makes a share (one tenant's jobs at one priority level) eligible for turns, or updates its position if it
// already is. If the share let others go first while its next message was being read, and that read has finished, the
// share claims its turn again.
func (c *scheduler) wake(now time.Duration, s *share) {
	if c.times != nil {
		c.times[s.level].Wake(micros(now), s.key, s.order)
		if s.yields && !s.unread {
			s.yields = false
			c.times[s.level].Insist(s.key)
		}
		return
	}
	c.turns[s.level].Wake(s.key, s.order)
}

// yieldThreshold is the number of waiting tenants in a level above which a separate read for each tenant becomes too
// costly.
const yieldThreshold = 256

// yield lets other tenants go first if the tenant that was just served has to wait for its next message to be read. It
// applies only if fair sharing is by worker time, and more than yieldThreshold tenants are waiting. See
// [fairshare.TimePicker.Yield].
func (c *scheduler) yield(s *share) {
	if c.times != nil && s.awake && s.unread && c.waitingIn(s.level) > yieldThreshold {
		s.yields = true
		c.times[s.level].Yield(s.key)
	}
}

// suspend makes the scheduler pass over a share until it is woken. Unlike sleep, it changes nobody's turn or debt.
func (c *scheduler) suspend(now time.Duration, s *share) {
	if c.times != nil {
		c.times[s.level].Suspend(micros(now), s.key)
		return
	}
	c.turns[s.level].Suspend(s.key)
}

func (c *scheduler) sleep(s *share) {
	s.yields = false
	if c.times != nil {
		c.times[s.level].Sleep(s.key)
		return
	}
	c.turns[s.level].Sleep(s.key)
}

func (c *scheduler) hasWork(level int) bool {
	if c.times != nil {
		return c.times[level].Waiting() > 0
	}
	_, ok := c.turns[level].Next()
	return ok
}

// waiting counts the tenants that have work in the priority level whose turn it is. That is the highest level with
// work, unless the starvation_guard setting gives a lower level a turn.
func (c *scheduler) waiting() int {
	level, ok := c.levels.Next(c.hasWork)
	if !ok {
		return 0
	}
	return c.waitingIn(level)
}

// waitingIn counts the tenants that have work in the given priority level.
func (c *scheduler) waitingIn(level int) int {
	if c.times != nil {
		return c.times[level].Waiting() + c.pooled.waitingIn(level)
	}
	return c.turns[level].Waiting() + c.pooled.waitingIn(level)
}

// knows reports whether the tenant has work or a debt in the given priority level.
func (c *scheduler) knows(level int, key string) bool {
	if c.times != nil {
		return c.times[level].Knows(key)
	}
	return c.turns[level].Knows(key)
}

// next returns the tenant whose turn it is in the given priority level. The level must have work.
func (c *scheduler) next(now time.Duration, level int) (key string) {
	if c.times != nil {
		key, _ = c.times[level].Next(micros(now))
	} else {
		key, _ = c.turns[level].Next()
	}
	return key
}

func (c *scheduler) isByTurns() bool { return c.times == nil && !c.byCost }

// lead returns how many turns at weight 1 pass before the share's next turn is due. It is known only if tenants share
// by turns, and is 0 otherwise.
func (c *scheduler) lead(s *share) float64 {
	if !c.isByTurns() {
		return 0
	}
	return c.turns[s.level].Lead(s.key)
}

// start charges a tenant in the fair-share accounting for starting a job with the given weight and cost. It returns a
// ticket, which scheduler.end, scheduler.correct and scheduler.refund use to adjust the charge later.
func (c *scheduler) start(now time.Duration, s *share, w fairshare.Weight, cost int64) fairshare.Ticket {
	c.levels.Serve(s.level, c.hasWork)
	switch {
	case c.times != nil:
		return c.times[s.level].Start(micros(now), s.key, w)
	case c.byCost:
		return c.turns[s.level].ChargeCost(s.key, w, cost)
	}
	c.turns[s.level].Charge(s.key, w)
	return fairshare.TicketOf(w)
}

// refund gives a tenant back the turn of a job that reached no app. Call it after scheduler.correct, and before
// scheduler.end.
func (c *scheduler) refund(now time.Duration, j *jobs.Job, held time.Duration) {
	switch s := shareOfJob(j); {
	case c.times != nil:
		c.times[s.level].Refund(micros(now), s.key, micros(held))
	case c.byCost:
		c.turns[s.level].RefundLowestCost(s.key, j.Ticket)
	default:
		c.turns[s.level].Refund(s.key, j.Ticket)
	}
}

// resume adds a job that is already running to the fair-share accounting, because it was started under an earlier
// leader or queue definition. It has an effect only if fair sharing is by worker time.
func (c *scheduler) resume(now time.Duration, s *share, w fairshare.Weight) {
	if c.times != nil {
		c.times[s.level].Start(micros(now), s.key, w)
	}
}

// end charges a job's tenant for the duration for which the job has occupied its slot. It has an effect only if fair
// sharing is by worker time.
func (c *scheduler) end(now time.Duration, j *jobs.Job, held time.Duration) {
	if s := shareOfJob(j); c.times != nil {
		c.times[s.level].End(micros(now), s.key, j.Ticket, micros(held))
	}
}

// correct replaces a job's declared cost with its actual cost in the fair-share accounting of its tenant. It has an
// effect only if fair sharing is by cost.
func (c *scheduler) correct(j *jobs.Job, declared, actual int64) {
	if s := shareOfJob(j); c.byCost {
		c.turns[s.level].Correct(s.key, j.Ticket, declared, actual)
	}
}

// nextLevel returns the priority level whose turn it is. If all free slots are headroom, which is reserved for level 0,
// it returns level 0. ok is false if no level can start a job.
func (q *Queue) nextLevel() (level int, ok bool) {
	level, ok = q.sched.levels.Next(q.sched.hasWork)
	if ok && q.onlyHeadroomLeft(level) {
		return 0, q.sched.hasWork(0)
	}
	return level, ok
}

// onlyHeadroomLeft reports whether jobs of the given priority level must wait because all free slots are headroom,
// which is reserved for level 0.
func (q *Queue) onlyHeadroomLeft(level int) bool {
	limits := &q.def.Limits
	if level == 0 || limits.Headroom == 0 {
		return false
	}
	used := q.jobs.InFlight()
	if q.def.StarvationGuard > 0 && q.sched.hasWork(0) {
		// A flood at level 0 never leaves the headroom free. Its jobs count as using the headroom, because the
		// starvation guard could otherwise never start a lower level's job.
		used -= q.jobs.Level(0).InFlight()
	}
	return used >= limits.InFlight-limits.Headroom
}

func micros(d time.Duration) fairshare.Microseconds { return fairshare.Microseconds(d.Microseconds()) }
