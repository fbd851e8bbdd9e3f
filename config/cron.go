package config

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/netresearch/go-cron"
)

// cronParser reads crontabs as cron does, and also the extensions L, W and #. It has no cache, because apps can send any number of
// expressions.
var cronParser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
	cron.DowOrDom | cron.StepWildcard | cron.StrictDays | cron.LenientSteps | cron.Extended)

// foreignLastWeekday matches how other schedulers write the last Friday of a month. They number the weekdays differently, so
// these forms are not translated.
var foreignLastWeekday = regexp.MustCompile(`(?i)^(?:\S+\s+){4}(?:\S+,)?(?:[0-7]L|L[0-7]|\w+#(?:-1|last))(?:,\S+)?$`)

// zones holds the time zones that were loaded, by name. Loading one reads a file.
var zones sync.Map

func loadZone(name string) (*time.Location, error) {
	name = path.Clean(name) // the system accepts any number of spellings, such as Europe//Berlin
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone, err := time.LoadLocation(name)
	if err == nil {
		zones.Store(name, zone)
	}
	return zone, err
}

// Times parses Cron and Timezone.
func (s Schedule) Times() (*cron.SpecSchedule, error) {
	zone, err := loadZone(cmp.Or(s.Timezone, "UTC"))
	if err != nil {
		return nil, err
	}
	parsed, err := cronParser.Parse("TZ=UTC " + s.Cron)
	if err != nil {
		if foreignLastWeekday.MatchString(s.Cron) {
			return nil, errors.New("the last such weekday of a month is written as in fri#L")
		}
		return nil, err
	}
	times, ok := parsed.(*cron.SpecSchedule)
	if !ok { // @every and the like
		return nil, fmt.Errorf("%s does not name fixed times", s.Cron)
	}
	times.Location = zone
	return times, nil
}

// Warnings says why Cron and Timezone probably do not mean what their author expects. Each result is "" if there is nothing to
// say, or if [Schedule.Times] fails.
func (s Schedule) Warnings() (ofCron, ofTimezone string) {
	times, err := s.Times()
	if err != nil {
		return "", ""
	}
	return cmp.Or(stepWarning(s.Cron), gapWarning(times)), zoneWarning(s.Timezone)
}

// cronFields describes the five fields: how many values each has, and the period after which it starts again.
var cronFields = []struct {
	values int
	period string
}{{60, "hour"}, {24, "day"}, {31, "month"}, {12, "year"}, {7, "week"}}

// stepWarning finds a step that is longer than its field, such as */90 for "every 90 minutes".
func stepWarning(expression string) string {
	for i, field := range strings.Fields(expression) {
		for item := range strings.SplitSeq(field, ",") {
			_, text, _ := strings.Cut(item, "/")
			if step, err := strconv.Atoi(text); err == nil && step > cronFields[i].values {
				return fmt.Sprintf("%s matches once every %s, because a step starts again with each %[2]s: for a longer interval, use every instead of cron",
					item, cronFields[i].period)
			}
		}
	}
	return ""
}

// gapWarning finds times that are too far apart for the search for the next tick, which gives up after five years.
func gapWarning(times *cron.SpecSchedule) string {
	const firstYear, cycle = 2000, 28 // dates fall on the same weekdays every 28 years
	for year := firstYear; year < firstYear+cycle; year++ {
		// An empty field is checked first, because the search would try every minute.
		if times.Minute == 0 || times.Hour == 0 || times.Next(time.Date(year, time.July, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
			return "the expression can match no time for more than five years, and the schedule then stops: check its day and month"
		}
	}
	return ""
}

// standardTimes maps the abbreviations that the time zone database takes as fixed offsets to what people usually mean by them.
// The other abbreviations in it are harmless: CET, EET, MET and WET follow daylight saving time, and Hawaii (HST) has none.
var standardTimes = map[string]struct{ seasonal, fixed string }{
	"EST": {"America/New_York", "America/Panama"},
	"MST": {"America/Denver", "America/Phoenix"},
	"GMT": {"Europe/London", "UTC"},
}

// invertedOffset matches the zones whose sign is the opposite of the usual one, as in POSIX.
var invertedOffset = regexp.MustCompile(`^ETC/GMT([-+])([1-9][0-9]?)$`)

func zoneWarning(zone string) string {
	name := strings.ToUpper(path.Clean(zone)) // some file systems ignore case
	if meant, ok := standardTimes[name]; ok {
		return fmt.Sprintf("%s is a fixed offset without daylight saving time, so in summer jobs run an hour late by the clocks of %s: write %[2]s, or %s to keep the fixed offset",
			name, meant.seasonal, meant.fixed)
	}
	if m := invertedOffset.FindStringSubmatch(name); m != nil {
		return fmt.Sprintf("%s means UTC%s%s, with the opposite sign, and has no daylight saving time: write the name of a place, such as Europe/Berlin",
			zone, map[string]string{"+": "-", "-": "+"}[m[1]], m[2])
	}
	return ""
}
