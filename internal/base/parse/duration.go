package parse

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

// Day is always 24 hours, regardless of daylight saving time.
const Day = 24 * time.Hour

const errDuration = syntaxError("a duration with a unit, such as 250ms, 30s, 5m, 2h or 7d")

var (
	termForm  = regexp.MustCompile(`^(` + unsigned + `) ?(\pL+)(?:,? )?`)
	isoForm   = regexp.MustCompile(`^P((?:[0-9.]+[YMWD])*)(?:T((?:[0-9.]+[HMS])+))?$`)
	clockForm = regexp.MustCompile(`^(?:([0-9]+) days?,? )?([0-9]+):([0-5][0-9]):([0-5][0-9](?:\.[0-9]+)?)$`)
	halfClock = regexp.MustCompile(`^[0-9]+:[0-9]{2}$`)
)

// Duration reads a length of time: 90s, 1h30m, 7d, 2w, "5 minutes", PT30S as in
// ISO 8601, or 0:05:00 as Python prints it. Only zero needs no unit.
func Duration(s string) (time.Duration, error) {
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	s = normalizeSpace(s)
	switch n, err := parseDecimal(s, errDuration); {
	case err == nil && n.Sign() == 0:
		return 0, nil
	case err == nil:
		return 0, fmt.Errorf("a duration needs a unit: write %ss for seconds", separators.Replace(s))
	case errors.Is(err, errComma):
		return 0, err
	case halfClock.MatchString(s):
		return 0, errors.New("it can mean hours and minutes, or minutes and seconds: write units, such as 1h30m")
	}
	s, negative := strings.CutPrefix(strings.TrimPrefix(s, "+"), "-")
	sum, err := sumOfTerms(asTerms(s))
	if err != nil {
		return 0, err
	}
	if negative {
		sum.Neg(sum)
	}
	nanos, err := truncate(sum)
	return time.Duration(nanos), err
}

// asTerms rewrites an ISO 8601 or h:mm:ss duration as numbers with units, such as 1h30m. It returns other text
// unchanged.
func asTerms(s string) string {
	if m := isoForm.FindStringSubmatch(strings.ToUpper(s)); m != nil {
		return strings.ToLower(strings.ReplaceAll(m[1], "M", "mo") + m[2])
	}
	if m := clockForm.FindStringSubmatch(s); m != nil {
		return cmp.Or(m[1], "0") + "d" + m[2] + "h" + m[3] + "m" + m[4] + "s"
	}
	return s
}

// sumOfTerms parses one or more numbers with time units, such as 1h30m, and returns their sum in nanoseconds.
func sumOfTerms(s string) (*big.Rat, error) {
	sum := new(big.Rat)
	for {
		m := termForm.FindStringSubmatch(s)
		if m == nil {
			return nil, errDuration
		}
		n, err := parseDecimal(m[1], errDuration)
		if err != nil {
			return nil, err
		}
		unit, err := timeUnit(m[2])
		if err != nil {
			return nil, err
		}
		sum.Add(sum, multiply(n, int64(unit)))
		if s = s[len(m[0]):]; s == "" {
			return sum, nil
		}
	}
}

func timeUnit(name string) (time.Duration, error) {
	if name == "M" {
		return 0, errors.New("the unit M can mean minutes or months: write m for minutes. For months, use days such as 30d")
	}
	switch strings.ToLower(name) {
	case "ns", "nanosecond", "nanoseconds":
		return time.Nanosecond, nil
	case "us", "µs", "μs", "microsecond", "microseconds":
		return time.Microsecond, nil
	case "ms", "msec", "msecs", "millis", "millisecond", "milliseconds":
		return time.Millisecond, nil
	case "s", "sec", "secs", "second", "seconds":
		return time.Second, nil
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute, nil
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour, nil
	case "d", "day", "days":
		return Day, nil
	case "w", "wk", "week", "weeks":
		return 7 * Day, nil
	case "mo", "month", "months", "y", "yr", "year", "years":
		return 0, errors.New("months and years vary in length: write days, such as 30d or 365d")
	}
	return 0, errDuration
}
