package bench

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Result is one round of one measurement.
type Result struct {
	Name   string  `json:"name"`     // with parameters, as in Work/levels=3/tenants=10
	N      int     `json:"messages"` // messages
	Values []Value `json:"values"`
}

// Value is one figure of a result.
type Value struct {
	Amount float64 `json:"amount"`
	Unit   string  `json:"unit"`
}

// units are those of which more is better. benchstat takes less for better where it is not told.
var units = []string{"msg/s", "of-plain", "of-tenants=10", "of-tenants=10000", "of-handlers=64", "of-handlers=512", "of-async", "of-baseline"}

// WriteHeader writes what stands above the results: where they were measured, and what their units mean. With sync it adds a line
// by which benchstat keeps the run apart from those without.
func WriteHeader(w io.Writer, sync bool) error {
	text := fmt.Sprintf("goos: %s\ngoarch: %s\npkg: github.com/fairlead/fairlead\n", runtime.GOOS, runtime.GOARCH)
	if sync {
		text += "sync: always\n"
	}
	for _, unit := range units {
		text += "Unit " + unit + " better=higher\n"
	}
	_, err := io.WriteString(w, text)
	return err
}

// String returns the result as a line of Go's benchmark format.
func (r Result) String() string {
	var line strings.Builder
	fmt.Fprintf(&line, "Benchmark%s-%d\t%8d", r.Name, runtime.GOMAXPROCS(0), r.N)
	for _, v := range r.Values {
		digits := 4
		for limit := 1.0; digits > 0 && v.Amount >= limit; limit *= 10 {
			digits--
		}
		fmt.Fprintf(&line, "\t%12s %s", strconv.FormatFloat(v.Amount, 'f', digits, 64), v.Unit)
	}
	return line.String()
}

// latencies sums up the times that c has measured.
func latencies(c Case, all []time.Duration) Result {
	return Result{Name: c.Name, N: len(all), Values: []Value{{percentile(all, 50), "p50-ns"}, {percentile(all, 99), "p99-ns"}}}
}

// percentile returns the value at a percentage of all, by nearest rank, in nanoseconds.
func percentile(all []time.Duration, percent int) float64 {
	sorted := slices.Sorted(slices.Values(all))
	return float64(sorted[max((len(sorted)*percent+99)/100, 1)-1])
}
