package parse

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	// stampForm captures year, month, day, hour, minute, seconds, and the zone.
	stampForm = regexp.MustCompile(`^([0-9]{4})[-/]?([0-9]{2})[-/]?([0-9]{2})(?:[T ]([0-9]{2}):?([0-9]{2})(?::?([0-9]{2}(?:[.,][0-9]+)?))? ?(.*))?$`)
	// offsetForm matches a time zone offset. It also accepts the zone name and monotonic clock reading that Go and Java
	// print after the offset.
	offsetForm = regexp.MustCompile(`^(?:Z|UTC|GMT|(?:UTC|GMT)?([-+][0-9]{2})(?::?([0-9]{2}))?(?: [A-Z]{3,5})?)(?:\[[A-Z0-9_/+-]+\]| M=[-+][0-9.]+)?$`)
	unixForm   = regexp.MustCompile(`^[1-9][0-9]{9}([0-9]{3})?(?:\.[0-9]+)?$`)
	localForm  = regexp.MustCompile(`^[0-9]{1,2}[./-][0-9]{1,2}[./-][0-9]{2,4}\b`)

	// wordLayouts are the time formats of HTTP, email, JavaScript and `date -u`. None accepts an arbitrary zone
	// abbreviation, because time.Parse would read an unknown one as UTC.
	wordLayouts = []string{"Mon, 2 Jan 2006 15:04:05 GMT", "Mon, 2 Jan 2006 15:04:05 -0700", "Mon Jan 2 2006 15:04:05 GMT-0700", "Mon Jan 2 15:04:05 UTC 2006"}
)

// Time reads an instant: RFC 3339 and the variants that languages and databases
// print, an HTTP date, or Unix time in seconds (10 digits) or milliseconds (13).
// A time without a zone is refused, since the writer's zone is unknown.
func Time(s string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, s); err == nil {
		return t, nil
	}
	s = normalizeSpace(s)
	if m := unixForm.FindStringSubmatch(s); m != nil {
		unit := "s"
		if m[1] != "" {
			unit = "ms"
		}
		since, err := Duration(s + unit)
		return time.Unix(0, int64(since)).UTC(), err
	}
	if m := stampForm.FindStringSubmatch(strings.ToUpper(s)); m != nil {
		return parseTimestamp(m)
	}
	uncommented, _, _ := strings.Cut(s, " (")
	for _, layout := range wordLayouts {
		if t, err := time.Parse(layout, uncommented); err == nil {
			return t, nil
		}
	}
	if localForm.MatchString(s) {
		return time.Time{}, errors.New("the order of day and month is ambiguous: write year-month-day")
	}
	return time.Time{}, syntaxError("a time such as 2026-11-29T12:00:00Z")
}

// parseTimestamp builds a time from m, the submatches of stampForm. It fails if the time of day or the zone is missing.
func parseTimestamp(m []string) (time.Time, error) {
	offset := offsetForm.FindStringSubmatch(m[7])
	switch {
	case m[4] == "":
		return time.Time{}, errors.New("it has no time of day and no time zone: add them, such as T00:00:00Z")
	case m[7] == "":
		return time.Time{}, errors.New("it has no time zone: add Z for UTC, or an offset such as +02:00")
	case offset == nil:
		return time.Time{}, errors.New("its time zone is not an offset: write Z for UTC, or an offset such as +02:00")
	}
	text := fmt.Sprintf("%s-%s-%sT%s:%s:%s%s:%s", m[1], m[2], m[3], m[4], m[5], cmp.Or(m[6], "00"), cmp.Or(offset[1], "+00"), cmp.Or(offset[2], "00"))
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, errors.New("there is no such date or time of day")
	}
	return t, nil
}
