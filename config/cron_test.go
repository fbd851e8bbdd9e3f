package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestCronExpressionsTickAtTheirTimes(t *testing.T) {
	const layout = "Jan 2 15:04"
	for expression, want := range map[string]string{
		"5 2-23/24 * * *":   "Jan 1 02:05, Jan 2 02:05, Jan 3 02:05",
		"*/60 * * * *":      "Jan 1 01:00, Jan 1 02:00, Jan 1 03:00",
		"0 */24 * * *":      "Jan 2 00:00, Jan 3 00:00, Jan 4 00:00",
		"50/10 * * * *":     "Jan 1 00:50, Jan 1 01:50, Jan 1 02:50",
		"0 22-2/5 * * *":    "Jan 1 22:00, Jan 2 22:00, Jan 3 22:00",
		"0 9 1 */12 *":      "Jan 1 09:00, Jan 1 09:00, Jan 1 09:00",
		"0 9 L * *":         "Jan 31 09:00, Feb 29 09:00, Mar 31 09:00",
		"0 9 15,l * *":      "Jan 15 09:00, Jan 31 09:00, Feb 15 09:00",
		"0 9 L-2 * *":       "Jan 29 09:00, Feb 27 09:00, Mar 29 09:00",
		"0 9 LW * *":        "Jan 31 09:00, Feb 29 09:00, Mar 31 09:00",
		"0 9 1W * *":        "Jan 3 09:00, Feb 1 09:00, Mar 1 09:00",
		"0 9 * * mon#1":     "Jan 3 09:00, Feb 7 09:00, Mar 6 09:00",
		"0 9 * * 7#2,SUN#4": "Jan 9 09:00, Jan 23 09:00, Feb 13 09:00",
		"0 9 ? * fri#L":     "Jan 28 09:00, Feb 25 09:00, Mar 31 09:00",
		"0 9 L * mon#1":     "Jan 3 09:00, Jan 31 09:00, Feb 7 09:00", // either day, as in cron
	} {
		times, err := Schedule{Cron: expression}.Times()
		if err != nil {
			t.Errorf("%s: %v", expression, err)
			continue
		}
		var ticks []string
		at := time.Date(2028, time.January, 1, 0, 0, 0, 0, time.UTC)
		for i := range 3 {
			before := at
			at = times.Next(at)
			ticks = append(ticks, at.Format(layout))
			if back := times.Prev(at); i > 0 && !back.Equal(before) {
				t.Errorf("%s: the tick before %v is %v, want %v", expression, at, back, before)
			}
		}
		if got := strings.Join(ticks, ", "); got != want {
			t.Errorf("%s: ticks at %s, want %s", expression, got, want)
		}
	}
}

func TestBadCronExpressionsAreRefused(t *testing.T) {
	for expression, want := range map[string]string{
		"*/0 * * * *":   "positive",
		"0 9 * * mon#6": "1-5",
		"0 9 L-31 * *":  "1-30",
		"L 9 * * *":     `"L"`,
		"0 9 * * 5L":    "fri#L",
		"0 9 * * L5":    "fri#L",
		"0 9 * * 5#-1":  "fri#L",
	} {
		if _, err := (Schedule{Cron: expression}).Times(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", expression, err, want)
		}
	}
}

func TestSchedulesWarnOfSurprisingTimes(t *testing.T) {
	for _, c := range []struct{ cron, zone, setting, want string }{
		{"0 8 * * *", "EST", "timezone", "America/New_York"},
		{"0 8 * * *", "MST", "timezone", "America/Denver"},
		{"0 8 * * *", "GMT", "timezone", "Europe/London"},
		{"0 8 * * *", "Etc/GMT+5", "timezone", "UTC-5"},
		{"0 8 * * *", "Etc/GMT-10", "timezone", "UTC+10"},
		{"*/90 * * * *", "UTC", "cron", "every hour"},
		{"0 0/48 * * *", "UTC", "cron", "every day"},
		{"0 0 */45 * *", "UTC", "cron", "every month"},
		{"0 0 1 */18 *", "UTC", "cron", "every year"},
		{"0 0 * * */14", "UTC", "cron", "every week"},
		{"0 0 30W 2 *", "UTC", "cron", "five years"},
		{"0 0 * 2 mon#5", "UTC", "cron", "five years"},
		{", 0 * * *", "UTC", "cron", "five years"},
		{"*/60 2-23/24 * */12 */7", "America/New_York", "", ""},
		{"0 0 29 2 *", "EST5EDT", "", ""},
		{"@daily", "CET", "", ""},
		{"0 0 L * mon#5", "Etc/GMT", "", ""},
	} {
		_, warnings, err := parseScheduled(fmt.Sprintf("schedules: [{name: s, cron: %q, timezone: %q}]", c.cron, c.zone))
		switch {
		case err != nil, c.want == "" && len(warnings) > 0:
			t.Errorf("%s in %s: %v, %v", c.cron, c.zone, warnings, err)
		case c.want != "" && (len(warnings) != 1 || !strings.HasSuffix(warnings[0].Path, c.setting) || !strings.Contains(warnings[0].Message, c.want)):
			t.Errorf("%s in %s: %v, want a warning at %s with %q", c.cron, c.zone, warnings, c.setting, c.want)
		}
	}
}
