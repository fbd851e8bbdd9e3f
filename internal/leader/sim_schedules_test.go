package leader

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
)

// scheduled is a fault profile in which schedules publish jobs too, until the faults end. Package recurring simulates the calls that change them.
func scheduled(w *faultProfile) {
	w.scheduled = true
	w.alsoDefine(func(def *config.Queue) { def.DedupWindow = simDedup })
}

// simSchedule is a schedule as the server stores it.
type simSchedule struct {
	line     string
	headers  headers // of its jobs; the name is the schedule's
	times    timetable.Times
	progress timetable.Progress
	jobs     map[time.Time]*jobRecord // by tick
	stuck    time.Duration            // until when its progress cannot be stored
}

// drawSchedules stores a few schedules, which may share tenants and locks with each other and with other jobs.
func (s *sim) drawSchedules() {
	for i := range 3 {
		x := &simSchedule{line: s.drawLine(), headers: s.drawLock(), progress: timetable.Progress{Through: epoch}, jobs: map[time.Time]*jobRecord{}}
		x.headers.name = fmt.Sprint("schedule", i)
		x.times = timetable.Spread(s.between(1*sec, 3*sec).Truncate(ms), timetable.Ref{Key: x.line[3:], Name: x.headers.name})
		s.srv.schedules = append(s.srv.schedules, x)
	}
}

// due returns the tick to publish at a time, for an agent that was started at another; the zero time if there is none.
func (x *simSchedule) due(now, started time.Time) time.Time {
	horizon := timetable.Horizon(now, started, simDedup)
	if end := epoch.Add(faultsEnd); now.After(end) {
		now = end
	}
	return x.progress.Due(x.times, now, horizon)
}

// runSchedule takes the steps of package recurring while the agent leads: it reads a schedule, publishes its tick, and stores the
// progress. The agent may die, stand still or be replaced between any two steps.
func (a *simAgent) runSchedule(stored *simSchedule, started time.Time) {
	again := func() { a.after(a.s.between(20*ms, 100*ms), func() { a.runSchedule(stored, started) }) }
	if !a.member.Leads() {
		again()
		return
	}
	now := a.Now()
	call(a, func(*simServer) (simSchedule, error) { return *stored, nil }, func(read simSchedule, err error) {
		tick := read.due(now, started)
		if err != nil || tick.IsZero() {
			again()
			return
		}
		call(a, func(v *simServer) (bool, error) { return v.storeTick(stored, tick), nil }, func(_ bool, err error) {
			if err != nil {
				again()
				return
			}
			call(a, func(v *simServer) (bool, error) { return v.storeProgress(stored, read.progress, tick), nil }, func(bool, error) { again() })
		})
	})
}

// storeTick stores the job of a tick unless the server remembers its id, and reports whether it did. After a restart, the server
// remembers only the ids of stored messages. So a leader that removes a finished job too early lets its tick publish twice.
func (v *simServer) storeTick(x *simSchedule, tick time.Time) bool {
	if first := x.jobs[tick]; first != nil {
		inWindow := v.s.now <= first.at+simDedup
		if _, remembered := v.copied[first]; remembered && inWindow {
			return false
		}
		if inWindow && !first.cancelled && !v.s.w.losesJobs() {
			v.s.check.fail("tick doubled", "message %d of %s", first.id, first.name)
		}
	}
	h := x.headers
	h.name += "@" + tick.Format(time.RFC3339Nano)
	f := v.s.check.published(x.line, h)
	x.jobs[tick], v.copied[f] = f, v.s.now
	v.storeFor(x.line, f)
	return true
}

// storeProgress records a tick unless the progress has changed since it was read, and reports whether it did. Now and then the server
// refuses for seconds. The tick is then published again and again, as each new leader would, and later ticks fall behind.
func (v *simServer) storeProgress(x *simSchedule, read timetable.Progress, tick time.Time) bool {
	if s := v.s; s.now > x.stuck && s.now < faultsEnd && s.p(0.2) {
		x.stuck = s.now + s.between(sec, simDedup*3/4)
	}
	if v.s.now <= x.stuck || !x.progress.Equal(read) {
		return false
	}
	x.progress = timetable.Progress{Through: tick, Last: tick}
	return true
}

// ticksLeft reports whether any schedule has yet to publish its last tick.
func (v *simServer) ticksLeft() bool {
	return slices.ContainsFunc(v.schedules, func(x *simSchedule) bool { return !x.times.Next(x.progress.Through).After(epoch.Add(faultsEnd)) })
}
