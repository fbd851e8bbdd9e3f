package eventstream

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAReportWarnsAfterAMinuteOfLagAndForADayAfterALoss(t *testing.T) {
	const day = 24 * time.Hour
	at := time.Unix(1e9, 0)
	lagging, lost, skipped := Report{Backlog: Backlog{Count: 2, OldestAt: at}}, Report{Lost: 3, LostAt: at}, Report{Skipped: Skipped{NoticedAt: at}}
	for _, c := range []struct {
		report  Report
		after   time.Duration
		status  string // the lag in events and in seconds, and the loss
		warning string
	}{
		{Report{}, day, "0 0 0", ""},
		{lagging, -time.Second, "2 0 0", ""}, // the server's clock is ahead
		{lagging, 59 * time.Second, "2 59 0", ""},
		{lagging, time.Minute, "2 60 0", "lags behind"},
		{lost, day, "0 0 3", "has lost events: 3"},
		{lost, day + 1, "0 0 0", ""},
		{Report{LostAt: at}, day, "0 0 0", "may have lost"},
		{skipped, day, "0 0 0", "out of order"},
		{skipped, day + 1, "0 0 0", ""},
	} {
		s, warnings := c.report.Status("q", nil, at.Add(c.after)), c.report.Warnings("q", at.Add(c.after))
		if fmt.Sprint(s.Lag, s.LagSeconds, s.AgedOut) != c.status || len(warnings) != min(len(c.warning), 1) || !strings.Contains(fmt.Sprint(warnings), c.warning) {
			t.Errorf("%+v: got %+v and %q", c, s, warnings)
		}
	}
}

func TestLagIsMeasuredSeveralTimesInAnEventsLife(t *testing.T) {
	for maxAge, want := range map[time.Duration]time.Duration{0: time.Second, time.Hour: time.Second, time.Second: 250 * time.Millisecond} {
		if got := Interval(maxAge); got != want {
			t.Errorf("max_age %v: every %v, want %v", maxAge, got, want)
		}
	}
}
