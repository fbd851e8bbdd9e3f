package parse

import (
	"errors"
	"math/big"
	"regexp"
	"time"
)

const errRate = syntaxError("a rate such as 100/s, 600/m, 1000/h or 5000/d")

var (
	rateForm    = regexp.MustCompile(`^(?i)(.+?) ?(?:r|req|requests?|msgs?|messages?|jobs?|tokens?)?(?: ?/ ?| per )(.+)$`)
	acronymForm = regexp.MustCompile(`^(?i)(.+?) ?[rqt]p(?:(s)|m)$`) // rps, qps, RPM, TPM

	periods = []time.Duration{time.Second, time.Minute, time.Hour, Day}
)

// Frequency is a rate of Count events in each period Per.
type Frequency struct {
	Count int64
	Per   time.Duration // a second, a minute, an hour or a day
	// Converted is true if the input had a different period than Per, as 0.5/s and 100/5m do. The average rate is the
	// same, but the burst size differs.
	Converted bool
}

// Rate reads a rate: 100/s, 100/min, "100 per minute", 900k/m, 100rps, 100/5m.
func Rate(s string) (Frequency, error) {
	count, period := splitRate(normalizeSpace(s))
	n, err := parseQuantity(count, errRate)
	if err != nil {
		return Frequency{}, err
	}
	per, err := timeUnit(period)
	if errors.Is(err, ErrSyntax) {
		per, err = Duration(period)
	}
	switch {
	case errors.Is(err, ErrSyntax):
		return Frequency{}, errRate
	case err != nil:
		return Frequency{}, err
	case per <= 0:
		return Frequency{}, ErrRange
	}
	return inStandardPeriod(n, per)
}

func splitRate(s string) (count, period string) {
	if m := rateForm.FindStringSubmatch(s); m != nil {
		return m[1], m[2]
	}
	switch m := acronymForm.FindStringSubmatch(s); {
	case m == nil:
		return "", ""
	case m[2] != "":
		return m[1], "s"
	default:
		return m[1], "m"
	}
}

// inStandardPeriod converts the rate n/per into a whole count per second, minute, hour or day. It prefers the longest
// such period that does not exceed per, so that bursts do not grow. If the count is fractional there, it tries the
// longer periods.
func inStandardPeriod(n *big.Rat, per time.Duration) (Frequency, error) {
	for i, period := range periods {
		if i+1 < len(periods) && periods[i+1] <= per {
			continue
		}
		if scaled := new(big.Rat).Mul(n, big.NewRat(int64(period), int64(per))); scaled.IsInt() {
			count, err := truncate(scaled)
			return Frequency{Count: count, Per: period, Converted: period != per}, err
		}
	}
	return Frequency{}, errors.New("the rate must be a whole number per second, minute, hour or day: round the number")
}
