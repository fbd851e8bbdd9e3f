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

// The unit of a ratio is one of these prefixes and the last part of the other case's name.
const (
	rateRatio = "of-"    // more is better
	timeRatio = "times-" // less is better
)

// higherIsBetterUnits are those of which more is better. benchstat takes less for better where it is not told.
var higherIsBetterUnits = []string{"msg/s", "of-plain", "of-tenants=10", "of-tenants=10000", "of-handlers=64", "of-handlers=512", "of-async", "of-batch", "of-baseline"}

// WriteHeader writes what stands above the results: where they were measured, and what their units mean. If the disk syncs, it adds
// lines by which benchstat keeps the run apart from those on other disks.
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

// percentile returns the value at a percentage of all, by nearest rank, in nanoseconds.
func percentile(all []time.Duration, percent int) float64 {
	sorted := slices.Sorted(slices.Values(all))
	return float64(sorted[max((len(sorted)*percent+99)/100, 1)-1])
}
