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

// Result holds the measurements from one round of one benchmark case.
type Result struct {
	Name   string  `json:"name"`     // includes parameters, as in Work/tenants=10/agents=4
	N      int     `json:"messages"` // the number of jobs or samples
	Values []Value `json:"values"`
}

// Value is one measured number in a [Result], with its unit.
type Value struct {
	Amount float64 `json:"amount"`
	Unit   string  `json:"unit"`
}

// A ratio's unit is one of these prefixes, followed by the last element of the compared case's name, as in "of-plain".
const (
	rateRatio = "of-"    // higher is better
	timeRatio = "times-" // lower is better
)

// higherIsBetterUnits lists the units in which a higher value is better. Unless it is told otherwise, benchstat assumes
// that lower is better.
var higherIsBetterUnits = []string{"msg/s", "of-plain", "of-tenants=10", "of-tenants=10000", "of-handlers=64", "of-handlers=512", "of-async", "of-batch", "of-baseline", "of-varied", "of-empty=64"}

// WriteHeader writes the header lines of Go's benchmark format: the platform, and the units in which higher is better.
// If disk.Sync is set, it adds the sync settings, so that benchstat keeps runs with different settings apart.
func WriteHeader(w io.Writer, disk Disk) error {
	text := fmt.Sprintf("goos: %s\ngoarch: %s\npkg: github.com/fairlead/fairlead\n", runtime.GOOS, runtime.GOARCH)
	if disk.Sync {
		text += "sync: always\n"
	}
	if disk.SyncTime > 0 {
		text += fmt.Sprintf("sync-time: %s\n", disk.SyncTime)
	}
	for _, unit := range higherIsBetterUnits {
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

// percentile returns the given percentile of all, in nanoseconds. It uses the nearest-rank method.
func percentile(all []time.Duration, percent int) float64 {
	sorted := slices.Sorted(slices.Values(all))
	return float64(sorted[max((len(sorted)*percent+99)/100, 1)-1])
}
