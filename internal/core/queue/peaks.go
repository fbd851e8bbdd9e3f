package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// peakPeriod is the minimum time for which a peak value is remembered. Status viewers poll about once a second, so they
// miss no peak.
const peakPeriod = journal.Instant(2 * time.Second)

// peaks holds the longest wait and the greatest age among the jobs that started in the current peakPeriod, and in the
// one before.
type peaks struct {
	period            journal.Instant
	current, previous peak
}

type peak struct{ wait, age time.Duration }

// advance moves to the period that contains now, and drops peaks that are older than the previous period.
func (p *peaks) advance(now journal.Instant) {
	switch period := now / peakPeriod; period {
	case p.period:
	case p.period + 1:
		*p = peaks{period: period, previous: p.current}
	default:
		*p = peaks{period: period}
	}
}

func (p *peaks) note(now journal.Instant, wait, age time.Duration) {
	p.advance(now)
	p.current = peak{max(p.current.wait, wait), max(p.current.age, age)}
}

// read returns the longest wait and the greatest age of the current and the previous period, in seconds.
func (p *peaks) read(now journal.Instant) (wait, age float64) {
	p.advance(now)
	return max(p.current.wait, p.previous.wait).Seconds(), max(p.current.age, p.previous.age).Seconds()
}
