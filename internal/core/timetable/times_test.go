package timetable

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// The times of a schedule within some hours, in its own time zone; and the same backwards.
func TestTimesOfASchedule(t *testing.T) {
	for _, c := range []struct {
		name     string
		schedule config.Schedule
		from     string // local time
		hours    int
		want     []string
	}{
		{"every night", config.Schedule{Cron: "0 3 * * *", Timezone: "Europe/Berlin"}, "2026-12-16T03:00:00+01:00", 48,
			[]string{"2026-12-17T03:00:00+01:00", "2026-12-18T03:00:00+01:00"}},
		{"UTC is the default", config.Schedule{Cron: "0 3 * * *"}, "2026-07-01T00:00:00Z", 24, []string{"2026-07-01T03:00:00Z"}},
		{"the day of the month or that of the week", config.Schedule{Cron: "0 0 13 * fri"}, "2026-02-10T00:00:00Z", 24 * 11,
			[]string{"2026-02-13T00:00:00Z", "2026-02-20T00:00:00Z"}},
		{"a word", config.Schedule{Cron: "@weekly", Timezone: "Asia/Kolkata"}, "2026-12-16T00:00:00+05:30", 24 * 7, []string{"2026-12-20T00:00:00+05:30"}},
		{"an interval", config.Schedule{Every: 10 * time.Minute}, "2026-12-16T11:55:01Z", 1,
			[]string{"2026-12-16T12:00:00Z", "2026-12-16T12:10:00Z", "2026-12-16T12:20:00Z", "2026-12-16T12:30:00Z", "2026-12-16T12:40:00Z", "2026-12-16T12:50:00Z"}},

		// On 29 March 2026 clocks in Berlin go from 2:00 to 3:00.
		{"in the hour that is left out", config.Schedule{Cron: "30 2 * * *", Timezone: "Europe/Berlin"}, "2026-03-28T12:00:00+01:00", 48,
			[]string{"2026-03-29T03:30:00+02:00", "2026-03-30T02:30:00+02:00"}},
		{"at its end", config.Schedule{Cron: "0 3 * * *", Timezone: "Europe/Berlin"}, "2026-03-28T12:00:00+01:00", 24, []string{"2026-03-29T03:00:00+02:00"}},
		{"every hour over it", config.Schedule{Cron: "0 * * * *", Timezone: "Europe/Berlin"}, "2026-03-29T00:30:00+01:00", 3,
			[]string{"2026-03-29T01:00:00+01:00", "2026-03-29T03:00:00+02:00", "2026-03-29T04:00:00+02:00"}},

		// On 25 October 2026 they go from 3:00 back to 2:00.
		{"in the hour that comes twice", config.Schedule{Cron: "0,30 2 * * *", Timezone: "Europe/Berlin"}, "2026-10-24T12:00:00+02:00", 24,
			[]string{"2026-10-25T02:00:00+02:00", "2026-10-25T02:30:00+02:00"}},
		{"after it", config.Schedule{Cron: "0 3 * * *", Timezone: "Europe/Berlin"}, "2026-10-24T12:00:00+02:00", 24, []string{"2026-10-25T03:00:00+01:00"}},
		{"every hour through both", config.Schedule{Cron: "0 * * * *", Timezone: "Europe/Berlin"}, "2026-10-25T01:30:00+02:00", 3,
			[]string{"2026-10-25T02:00:00+02:00", "2026-10-25T02:00:00+01:00", "2026-10-25T03:00:00+01:00"}},
		{"an interval through both", config.Schedule{Every: time.Hour}, "2026-10-25T01:30:00+02:00", 3,
			[]string{"2026-10-25T00:00:00Z", "2026-10-25T01:00:00Z", "2026-10-25T02:00:00Z"}},
	} {
		from, err := time.Parse(time.RFC3339, c.from)
		if err != nil {
			t.Fatal(err)
		}
		until := from.Add(time.Duration(c.hours) * time.Hour)
		var want, forwards, backwards []time.Time
		for _, s := range c.want {
			at, err := time.Parse(time.RFC3339, s)
			if err != nil {
				t.Fatal(err)
			}
			want = append(want, at.UTC())
		}
		for at := TimesOf(c.schedule).Next(from); !at.After(until); at = TimesOf(c.schedule).Next(at) {
			forwards = append(forwards, at)
		}
		for at := TimesOf(c.schedule).previous(until.Add(1)); at.After(from); at = TimesOf(c.schedule).previous(at) {
			backwards = append(backwards, at)
		}
		slices.Reverse(backwards)
		if !slices.Equal(forwards, want) || !slices.Equal(backwards, want) {
			t.Errorf("%s:\n  forwards %v\n backwards %v\n      want %v", c.name, forwards, backwards, want)
		}
	}
}

func TestASpreadStaysWithinItsInterval(t *testing.T) {
	a, b := Spread(time.Hour, Ref{Key: "a"}), Spread(time.Hour, Ref{Key: "b"})
	if min(a.Offset, b.Offset) < 0 || max(a.Offset, b.Offset) >= time.Hour || a.Same(b) {
		t.Errorf("the offsets are %v and %v", a.Offset, b.Offset)
	}
	expect.Equal(t, "no time zone means UTC", a.Same(Times{Every: time.Hour, Offset: a.Offset, Timezone: "UTC"}), true)
}
