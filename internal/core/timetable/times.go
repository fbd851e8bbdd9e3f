package timetable

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/netresearch/go-cron"

	"github.com/fairlead/fairlead/config"
)

// Times says when a schedule publishes: either by a cron expression, or at a fixed interval. The zero value never
// publishes.
type Times struct {
	Cron     string        `json:"cron,omitempty"`
	Timezone string        `json:"timezone,omitempty"` // the time zone of Cron; "" means UTC
	Every    time.Duration `json:"every,omitempty"`
	Offset   time.Duration `json:"offset,omitempty"` // how long after each multiple of Every the tick comes
}

// TimesOf returns the times of a schedule that is defined in the configuration file.
func TimesOf(s config.Schedule) Times {
	return Times{Cron: s.Cron, Timezone: s.Timezone, Every: s.Every}
}

// Spread returns the times of a schedule that repeats at the given interval, which must be at least a millisecond. The
// times are shifted by an offset that is a hash of the schedule's tenant and name, so that schedules with the same
// interval are not all due at once.
func Spread(every time.Duration, ref Ref) Times {
	sum := sha256.Sum256([]byte(ref.Key + "\x00" + ref.Name))
	millis := binary.BigEndian.Uint64(sum[:]) % uint64(every.Milliseconds())
	return Times{Every: every, Offset: time.Duration(millis) * time.Millisecond}
}

// Same reports whether s and other have identical fields, treating an empty time zone as UTC.
func (s Times) Same(other Times) bool {
	s.Timezone, other.Timezone = cmp.Or(s.Timezone, "UTC"), cmp.Or(other.Timezone, "UTC")
	return s == other
}

// Next returns the first tick after t, in UTC, or the zero time if none comes within five years.
func (s Times) Next(t time.Time) time.Time {
	return s.walk(t, cron.ScheduleWithPrev.Next)
}

// previous returns the last tick before t, in UTC, or the zero time if there is none within five years.
func (s Times) previous(t time.Time) time.Time {
	// Round up, because the cron library only looks before the second that contains t.
	if s.Cron != "" {
		t = t.Add(time.Second - 1).Truncate(time.Second)
	}
	return s.walk(t, cron.ScheduleWithPrev.Prev)
}

// walk returns the scheduled time that is nearest to t in one direction. The step function determines whether it
// searches forwards or backwards.
//
// walk also handles daylight saving time. When clocks are put back, one hour occurs twice. A schedule that runs in
// every hour runs in both occurrences, and any other schedule runs only in the first. When clocks are put forward, the
// cron library moves a skipped time to after the gap.
func (s Times) walk(t time.Time, step func(cron.ScheduleWithPrev, time.Time) time.Time) time.Time {
	if s.Every > 0 {
		return step(cron.AlignedSchedule{Interval: s.Every}, t.UTC().Add(-s.Offset)).Add(s.Offset)
	}
	times, err := config.Schedule{Cron: s.Cron, Timezone: s.Timezone}.Times()
	if err != nil {
		// The schedule was validated when it was set, but that agent may have had other time zones installed.
		return time.Time{}
	}
	const everyHour = 1<<24 - 1
	t = step(times, t.In(times.Location))
	for times.Hour&everyHour != everyHour && isRepeatedLocalTime(t) {
		t = step(times, t)
	}
	return t.UTC()
}

// isRepeatedLocalTime reports whether t is the second occurrence of its local time of day, because the clocks were put
// back.
func isRepeatedLocalTime(t time.Time) bool {
	changed, _ := t.ZoneBounds()
	if changed.IsZero() {
		return false
	}
	_, before := changed.Add(-1).Zone()
	_, now := t.Zone()
	return t.Before(changed.Add(time.Duration(before-now) * time.Second))
}
