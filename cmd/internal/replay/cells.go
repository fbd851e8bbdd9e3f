package replay

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// maxSeconds is the largest time or duration that a trace may contain, in seconds. It is large enough for Unix
// timestamps.
const maxSeconds = 1e10

// These are the valid values of [Format.Decimal] and [Format.Dates].
const (
	DecimalPoint = "point"
	DecimalComma = "comma"
	DayFirst     = "dmy"
	MonthFirst   = "mdy"
)

var (
	errNotANumber = errors.New("it is not a number")
	errDateOrder  = errors.New("the order of day and month is ambiguous: use --dates dmy or --dates mdy")

	numberForm = regexp.MustCompile(`^[-+]?[0-9.,][0-9.,]*(?:[eE][-+]?[0-9]+)?$`)
	spacedForm = regexp.MustCompile(`^[0-9]{1,3}(?:[ '’\x{a0}\x{202f}][0-9]{3})+(?:[.,][0-9]+)?$`)
	// groupedForms maps each decimal mark to the pattern of a number with thousands separators.
	groupedForms = map[string]*regexp.Regexp{
		DecimalPoint: regexp.MustCompile(`^[1-9][0-9]{0,2}(?:,[0-9]{3})+(?:\.[0-9]*)?$`),
		DecimalComma: regexp.MustCompile(`^[1-9][0-9]{0,2}(?:\.[0-9]{3})+(?:,[0-9]*)?$`),
	}
	groupSpaces = strings.NewReplacer(" ", "", "'", "", "’", "", "\u00a0", "", "\u202f", "")

	// sheetForm matches a timestamp as spreadsheets display it: a date in any order, followed by a 12-hour or 24-hour
	// time.
	sheetForm   = regexp.MustCompile(`^(.+?),? +([0-9]{1,2}:[0-9]{2}(?::[0-9]{2}(?:[.,][0-9]+)?)?)[ \x{202f}]?([AP]M)?$`)
	localDate   = regexp.MustCompile(`^[0-9]{1,2}([./-])[0-9]{1,2}[./-][0-9]{2,4}$`)
	dateMarks   = strings.NewReplacer("/", " ", "-", " ", ".", " ", ",", "")
	dateLayouts = map[string][]string{
		"":         {"2006 1 2", "2 Jan 2006", "2 Jan 06", "2 January 2006", "Jan 2 2006", "January 2 2006"},
		DayFirst:   {"2 1 2006", "2 1 06"},
		MonthFirst: {"1 2 2006", "1 2 06"},
	}
	// bareDays matches a duration that starts with a number of days without a unit, as Django and Oracle print it.
	bareDays   = regexp.MustCompile(`^\+?([0-9]+)[ .]([0-9]{2}:[0-9]{2}:)`)
	clockComma = regexp.MustCompile(`(:[0-9]{2}),`)
)

// isNull reports whether cell is empty or is a common marker for a missing value, such as "NULL" or "n/a".
func isNull(cell string) bool {
	switch strings.ToLower(cell) {
	case "", "null", `\n`, "na", "n/a", "nat", "none", "nil":
		return true
	}
	return false
}

// A notation is the way in which a column writes its times: as numbers, or as timestamps with or without a zone. Times
// in different notations cannot be compared.
type notation string

const (
	asNumber notation = "a number"
	withZone notation = "a time with a zone"
	noZone   notation = "a time without a zone"
)

// cellParser parses the numbers, durations and times in one table. Unless the Format sets the decimal mark, the parser
// infers it from the first number that has one.
type cellParser struct {
	Format
	semicolons bool // the table uses semicolons, which suggests a decimal comma
	// ambiguous holds the first number of a semicolon-separated table if its point could be a thousands separator. It
	// is cleared once another number shows the decimal mark.
	ambiguous string
}

// parseNumber parses a number that may have thousands separators, and a decimal point or comma. It returns
// errNotANumber if text does not look like a number.
func (c *cellParser) parseNumber(text string) (float64, error) {
	if spacedForm.MatchString(text) {
		text = groupSpaces.Replace(text)
	}
	if !numberForm.MatchString(text) {
		return 0, errNotANumber
	}
	if c.Decimal == "" && strings.ContainsAny(text, ".,") {
		switch thousands, decimals := groupedForms[DecimalPoint].MatchString(text), strings.Count(text, ",") == 1 && !strings.Contains(text, "."); {
		case thousands && decimals && !c.semicolons:
			return 0, errors.New("the comma can mean decimals or thousands: use --decimal comma or --decimal point")
		case decimals, !thousands && strings.Contains(text, ","):
			c.Decimal = DecimalComma
		default:
			c.Decimal, c.ambiguous = DecimalPoint, text
		}
	}
	if c.ambiguous != "" && strings.ContainsAny(text, ".,") && (!c.semicolons || !groupedForms[DecimalComma].MatchString(text)) {
		c.ambiguous = ""
	}
	mark, other := ".", ","
	if c.Decimal == DecimalComma {
		mark, other = other, mark
	}
	if strings.Contains(text, other) {
		if !groupedForms[c.Decimal].MatchString(text) {
			return 0, fmt.Errorf("the table's decimal mark is the %s: write all numbers in the same format, or use --decimal", c.Decimal)
		}
		text = strings.ReplaceAll(text, other, "")
	}
	n, err := strconv.ParseFloat(strings.Replace(text, mark, ".", 1), 64)
	if err != nil {
		return 0, errNotANumber
	}
	return n, nil
}

// parseDuration parses a duration, and returns it in seconds. A plain number is read in c.DurationUnit if that is set,
// else in unit, which comes from the column's name, and else in seconds.
func (c *cellParser) parseDuration(text string, unit time.Duration) (float64, error) {
	n, err := c.parseNumber(text)
	if !errors.Is(err, errNotANumber) {
		return checkRange(n*cmp.Or(c.DurationUnit, unit, time.Second).Seconds(), err)
	}
	d, err := parse.Duration(clockComma.ReplaceAllString(bareDays.ReplaceAllString(text, "$1 days $2"), "$1."))
	if err != nil {
		return 0, errors.New(cmp.Or(parse.Cause(err), "write a number of seconds, or a duration such as 250ms or 0:01:30"))
	}
	return checkRange(d.Seconds(), nil)
}

// parseInstant parses a point in time, and returns it in seconds since a fixed epoch, with the notation that text uses.
// A time without a zone is read as UTC, since only differences matter. A plain number is read in c.TimeUnit if that is
// set, else in unit, which comes from the column's name, and else in the unit that guess returns.
func (c *cellParser) parseInstant(text string, unit time.Duration, guess func(float64) (time.Duration, error)) (float64, notation, error) {
	n, err := c.parseNumber(text)
	if !errors.Is(err, errNotANumber) {
		if unit = cmp.Or(c.TimeUnit, unit); unit == 0 && err == nil {
			unit, err = guess(n)
		}
		n, err = checkRange(n*unit.Seconds(), err)
		return n, asNumber, err
	}
	written := noZone
	t, err := time.Parse(time.DateTime, text) // a fast path for the most common layout
	if err != nil {
		t, written, err = c.parseTimestamp(text)
	}
	return float64(t.Unix()) + float64(t.Nanosecond())/float64(time.Second), written, err
}

// parseTimestamp parses a date and time in a standard or spreadsheet layout. It returns errDateOrder if it needs
// c.Dates to tell the day from the month.
func (c *cellParser) parseTimestamp(text string) (time.Time, notation, error) {
	t, problem := parse.Time(text)
	if problem == nil {
		return t, withZone, nil
	}
	if t, err := parse.Time(text + "Z"); err == nil {
		return t, noZone, nil
	}
	m := sheetForm.FindStringSubmatch(strings.ToUpper(text))
	if m == nil {
		return t, "", errors.New(cmp.Or(parse.Cause(problem), "write a number of seconds, or a time such as 2026-11-29 12:00:00"))
	}
	order := ""
	if local := localDate.FindStringSubmatch(m[1]); local != nil {
		if order = c.Dates; order == "" && local[1] == "." {
			order = DayFirst
		} else if order == "" {
			return t, "", errDateOrder
		}
	}
	clock := " 15:04"
	if m[3] != "" {
		clock = " 3:04"
	}
	if strings.Count(m[2], ":") == 2 {
		clock += ":05"
	}
	if m[3] != "" {
		clock += "PM"
	}
	for _, date := range dateLayouts[order] {
		if t, err := time.Parse(date+clock, dateMarks.Replace(m[1])+" "+m[2]+m[3]); err == nil {
			return t, noZone, nil
		}
	}
	return t, "", errors.New("there is no such date or time of day")
}

// checkRange returns an error if seconds is negative or above maxSeconds. If err is not nil, it returns its arguments
// unchanged.
func checkRange(seconds float64, err error) (float64, error) {
	if err == nil && (seconds < 0 || seconds > maxSeconds) {
		return 0, fmt.Errorf("the value must be between 0 and %g seconds", maxSeconds)
	}
	return seconds, err
}
