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

// cronParser parses standard cron expressions, and the extensions L, W and #. It has no cache, because apps can send
// any number of different expressions.
var cronParser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
	cron.DowOrDom | cron.StepWildcard | cron.StrictDays | cron.LenientSteps | cron.Extended)

// foreignLastWeekday matches other schedulers' syntax for a day such as the last Friday of a month. These forms get a
// hint instead of a translation, because schedulers number the weekdays differently.
var foreignLastWeekday = regexp.MustCompile(`(?i)^(?:\S+\s+){4}(?:\S+,)?(?:[0-7]L|L[0-7]|\w+#(?:-1|last))(?:,\S+)?$`)

// zones caches time zones by name, because loading one reads a file.
var zones sync.Map

func loadZone(name string) (*time.Location, error) {
	name = path.Clean(name) // bounds the cache: spellings such as Europe//Berlin are valid too
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone, err := time.LoadLocation(name)
	if err == nil {
		zones.Store(name, zone)
	}
	return zone, err
}

// Times parses the schedule's Cron expression in its Timezone, which defaults to UTC. It returns an error if either is
// invalid.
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

// Warnings returns a warning about Cron and a warning about Timezone, for values that are valid but probably mistaken.
// Each result is "" if there is no warning, or if [Schedule.Times] fails.
func (s Schedule) Warnings() (ofCron, ofTimezone string) {
	times, err := s.Times()
	if err != nil {
		return "", ""
	}
	return cmp.Or(stepWarning(s.Cron), gapWarning(times)), zoneWarning(s.Timezone)
}

// cronFields lists, for each of the five cron fields, its number of values and the period after which they repeat.
var cronFields = []struct {
	values int
	period string
}{{60, "hour"}, {24, "day"}, {31, "month"}, {12, "year"}, {7, "week"}}

// stepWarning returns a warning if a cron step exceeds the range of its field, such as */90 for "every 90 minutes".
// Otherwise it returns "".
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

// gapWarning returns a warning if the cron expression can go more than five years without a match, and "" otherwise.
// The search for the next run gives up after five years, which would stop the schedule.
func gapWarning(times *cron.SpecSchedule) string {
	const firstYear, cycle = 2000, 28 // dates fall on the same weekdays every 28 years
	for year := firstYear; year < firstYear+cycle; year++ {
		// Check for an empty field first, because Next would otherwise try every minute.
		if times.Minute == 0 || times.Hour == 0 || times.Next(time.Date(year, time.July, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
			return "the expression can match no time for more than five years, and the schedule then stops: check its day and month"
		}
	}
	return ""
}

// standardTimes lists the time zone abbreviations that are fixed offsets, although people usually expect daylight
// saving time. Each maps to a zone with daylight saving time and to a zone without it.
//
// The database's other abbreviations are harmless: CET, EET, MET and WET follow daylight saving time, and Hawaii (HST)
// has none.
var standardTimes = map[string]struct{ seasonal, fixed string }{
	"EST": {"America/New_York", "America/Panama"},
	"MST": {"America/Denver", "America/Phoenix"},
	"GMT": {"Europe/London", "UTC"},
}

// invertedOffset matches zone names such as Etc/GMT+5. As in POSIX, their sign is the opposite of the UTC offset.
var invertedOffset = regexp.MustCompile(`^ETC/GMT([-+])([1-9][0-9]?)$`)

// zoneWarning returns a warning if a time zone's name is easy to misunderstand, such as EST or Etc/GMT+5. Otherwise it
// returns "".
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
