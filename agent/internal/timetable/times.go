package timetable

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/netresearch/go-cron"

	"github.com/fairlead/fairlead/config"
)

// Times says when a schedule ticks. It has either Cron or Every. The zero value never ticks.
type Times struct {
	Cron     string        `json:"cron,omitempty"`
	Timezone string        `json:"timezone,omitempty"` // of Cron; "" is UTC
	Every    time.Duration `json:"every,omitempty"`
	Offset   time.Duration `json:"offset,omitempty"` // of Every: how long after each multiple of it the tick comes
}

// TimesOf returns the times of a schedule of the configuration file.
func TimesOf(s config.Schedule) Times {
	return Times{Cron: s.Cron, Timezone: s.Timezone, Every: s.Every}
}

// Spread returns times with an interval of at least a millisecond, at an offset that depends only on the schedule's tenant and name.
func Spread(every time.Duration, ref Ref) Times {
	sum := sha256.Sum256([]byte(ref.Key + "\x00" + ref.Name))
	millis := binary.BigEndian.Uint64(sum[:]) % uint64(every.Milliseconds())
	return Times{Every: every, Offset: time.Duration(millis) * time.Millisecond}
}

// Same reports whether both are written alike, apart from the default time zone.
func (s Times) Same(other Times) bool {
	s.Timezone, other.Timezone = cmp.Or(s.Timezone, "UTC"), cmp.Or(other.Timezone, "UTC")
	return s == other
}

// Next returns the first tick after t, in UTC, or the zero time if none comes within five years.
func (s Times) Next(t time.Time) time.Time {
	return s.walk(t, cron.ScheduleWithPrev.Next)
}

// previous returns the last tick before t, as Next does.
func (s Times) previous(t time.Time) time.Time {
	if s.Cron != "" { // the library looks only before the second that t is in
		t = t.Add(time.Second - 1).Truncate(time.Second)
	}
	return s.walk(t, cron.ScheduleWithPrev.Prev)
}

// walk goes from t to the next time in one direction.
//
// When clocks are put back, they show an hour twice. A schedule that has times
// in every hour has them in both; another one has them only in the first. (When
// clocks are put forward, the library moves a time that no clock shows to after
// the gap.)
func (s Times) walk(t time.Time, step func(cron.ScheduleWithPrev, time.Time) time.Time) time.Time {
	if s.Every > 0 {
		return step(cron.AlignedSchedule{Interval: s.Every}, t.UTC().Add(-s.Offset)).Add(s.Offset)
	}
	times, err := config.Schedule{Cron: s.Cron, Timezone: s.Timezone}.Times()
	if err != nil {
		return time.Time{} // it was checked when it was set, perhaps with other time zones installed
	}
	const everyHour = 1<<24 - 1
	t = step(times, t.In(times.Location))
	for times.Hour&everyHour != everyHour && isRepeatedLocalTime(t) {
		t = step(times, t)
	}
	return t.UTC()
}

// isRepeatedLocalTime reports whether the clocks at t's place have shown its time of day before, because they were put back since.
func isRepeatedLocalTime(t time.Time) bool {
	changed, _ := t.ZoneBounds()
	if changed.IsZero() {
		return false
	}
	_, before := changed.Add(-1).Zone()
	_, now := t.Zone()
	return t.Before(changed.Add(time.Duration(before-now) * time.Second))
}
