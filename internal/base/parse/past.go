package parse

import (
	"errors"
	"regexp"
	"strings"
	"time"
)

var (
	// timeOfDayForm matches a time of day, which Duration would read as hours and minutes.
	timeOfDayForm = regexp.MustCompile(`^[0-9]{1,2}:[0-9]{2}`)
	// dateForm matches text that is meant as a date, even if Time refuses it.
	dateForm = regexp.MustCompile(`^[0-9]{1,4}[./-][0-9]{1,2}[./-]`)
)

// TimeOrAgo parses either a timestamp, as [Time] does, or a duration before now, such as "2h" or "2h ago". It never
// returns the zero time without an error, so callers can use the zero time to mean "not given".
func TimeOrAgo(s string, now time.Time) (time.Time, error) {
	s = normalizeSpace(s)
	t, err := Time(s)
	switch {
	case err == nil && t.IsZero():
		return time.Time{}, errors.New("it is the zero time, which usually comes from an unset variable")
	case err == nil || dateForm.MatchString(s):
		return t, err
	case timeOfDayForm.MatchString(s):
		return time.Time{}, errors.New("a time of day needs its date and zone, such as 2026-11-29T10:00:00+01:00; or use a duration such as 2h")
	}
	ago, err := Duration(strings.TrimSuffix(s, " ago"))
	if err != nil || ago < 0 {
		return time.Time{}, errors.New("use a time such as 2026-11-29T10:00:00Z, or a duration such as 2h, which means two hours ago")
	}
	return now.Add(-ago).Round(0), nil
}
