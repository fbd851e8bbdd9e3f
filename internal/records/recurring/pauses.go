package recurring

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/timetable"
)

// Pauses lists the pauses of a queue's schedules, in the order of [Compare].
type Pauses []api.PausedSchedule

// IsPausedBy reports whether a pause applies to the schedule. The configuration file identifies a schedule by its name alone,
// so its pause lasts when the file gives it to another tenant.
func (s *Schedule) IsPausedBy(p api.PausedSchedule) bool {
	return p.Name == s.Name && (p.Key == s.Key || s.configured && p.From == api.ScheduleFromConfig)
}

// Of returns the pause of a schedule, or nil if it is not paused.
func (all Pauses) Of(s *Schedule) *api.PausedSchedule {
	i, found := slices.BinarySearchFunc(all, s.Ref, func(p api.PausedSchedule, ref timetable.Ref) int {
		return Compare(timetable.Ref{Key: p.Key, Name: p.Name}, ref)
	})
	if !found && s.configured {
		i = slices.IndexFunc(all, s.IsPausedBy)
		found = i >= 0
	}
	if !found {
		return nil
	}
	return &all[i]
}

// Outside returns the pauses that apply to none of the given schedules.
func (all Pauses) Outside(schedules []*Schedule) Pauses {
	return slices.DeleteFunc(slices.Clone(all), func(p api.PausedSchedule) bool {
		return slices.ContainsFunc(schedules, func(s *Schedule) bool { return s.IsPausedBy(p) })
	})
}

// IsBehind reports whether a tick up to the given time is still unhandled.
func (s *Schedule) IsBehind(now time.Time) bool {
	return !s.Progress.Due(s.Times, now, time.Time{}).IsZero()
}

// passOver marks a paused schedule's ticks until now as handled, so that none is published after the pause. It also clears
// the error of a tick that will not be tried again.
func (s *Schedule) passOver(now time.Time) {
	if !s.IsBehind(now) { // a damaged schedule keeps the error that says so
		return
	}
	if s.IsTick(now) { // Skipped would take that for a tick behind an unfinished job
		now = now.Add(time.Nanosecond)
	}
	s.Progress = s.Progress.Retimed(now)
}
