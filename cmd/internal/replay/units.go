package replay

import (
	"errors"
	"fmt"
	"time"
)

var errUnitUnclear = errors.New("the numbers in this column seem to have different units: use --time-unit, or write them in the same format")

var unitNames = map[time.Duration]string{time.Millisecond: "milliseconds", time.Microsecond: "microseconds", time.Nanosecond: "nanoseconds"}

// unixUnit tells Unix times in seconds, milliseconds, microseconds and nanoseconds apart by their size.
func unixUnit(n float64) time.Duration {
	unit := time.Second
	for unit > time.Nanosecond && n*unit.Seconds() > maxSeconds {
		unit /= 1000
	}
	return unit
}

// guessUnit returns the unit of n, a number in a column of times whose unit neither a flag nor its name gives.
//
// A column has one unit. If it gives only arrivals, its largest number decides: arrivals are scaled to the load, so only their
// proportions matter. A wrong unit for an end would falsify durations, so there all numbers must suggest the same one.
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

// divideArrivals converts the jobs that were read with too large a unit.
func (r *traceReader) divideArrivals(divisor float64) {
	for _, block := range r.blocks {
		for i := range block {
			block[i].Arrival /= divisor
		}
	}
}
