package replay

import (
	"errors"
	"fmt"
	"time"
)

var errUnitUnclear = errors.New("the numbers in this column seem to have different units: use --time-unit, or write them in the same format")

var unitNames = map[time.Duration]string{time.Millisecond: "milliseconds", time.Microsecond: "microseconds", time.Nanosecond: "nanoseconds"}

// unixUnit guesses from its magnitude whether the Unix time n is in seconds, milliseconds, microseconds or nanoseconds.
func unixUnit(n float64) time.Duration {
	unit := time.Second
	for unit > time.Nanosecond && n*unit.Seconds() > maxSeconds {
		unit /= 1000
	}
	return unit
}

// guessUnit returns the time unit of n, a number in a time column whose unit is given by neither a flag nor the
// column's name.
//
// All numbers in a column must have the same unit. If the column only provides arrivals, its largest number decides.
// That is safe because arrivals are scaled to the load, so only their proportions matter. A wrong unit for an end time
// would distort durations, so there all numbers must suggest the same unit.
func (r *traceReader) guessUnit(of role, n float64) (time.Duration, error) {
	unit := unixUnit(n)
	before := r.guessed[of]
	switch {
	case before == 0 || before == unit:
	case of != roleArrival && r.has(roleEnd):
		return 0, errUnitUnclear
	default:
		unit = min(unit, before)
		if unit != before || r.unitNote == "" {
			r.divideArrivals(float64(before / unit))
			r.unitNote = fmt.Sprintf("the numbers in %q differ widely in size, and are all read as %s", r.byRole[of].name, unitNames[unit])
		}
	}
	r.guessed[of] = unit
	return unit, nil
}

// divideArrivals divides the arrival time of every job read so far by divisor. It corrects them when the column's unit
// turns out to be smaller than first guessed.
func (r *traceReader) divideArrivals(divisor float64) {
	for _, block := range r.blocks {
		for i := range block {
			block[i].Arrival /= divisor
		}
	}
}
