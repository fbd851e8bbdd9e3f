package replay

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Job is one row of a trace. Times are in seconds.
type Job struct {
	Arrival, Duration float64
	Tenant            int // numbered from 0
}

// Trace is a workload. Its jobs are in the order of arrival.
type Trace struct {
	Jobs    []Job
	Tenants int
}

// maxSeconds bounds the numbers in a trace. It allows Unix times as arrivals.
const maxSeconds = 1e10

// Read reads CSV with the columns arrival, tenant and duration, named in its first row. Other columns are ignored.
func Read(in io.Reader) (*Trace, error) {
	rows, err := csv.NewReader(in).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	if len(rows) < 2 {
		return nil, errors.New("replay: the trace has no jobs: expected the header arrival,tenant,duration and a row for each job")
	}
	columns := map[string]int{}
	for i, name := range rows[0] {
		columns[strings.ToLower(strings.Trim(name, " \ufeff"))] = i
	}
	for _, name := range []string{"arrival", "tenant", "duration"} {
		if _, ok := columns[name]; !ok {
			return nil, fmt.Errorf("replay: the first row has no column %q", name)
		}
	}
	trace, tenants := &Trace{}, map[string]int{}
	for i, row := range rows[1:] {
		arrival, badArrival := seconds("arrival", row[columns["arrival"]])
		duration, badDuration := seconds("duration", row[columns["duration"]])
		if err := cmp.Or(badArrival, badDuration); err != nil {
			return nil, fmt.Errorf("replay: row %d: %w", i+2, err)
		}
		name := row[columns["tenant"]]
		if _, known := tenants[name]; !known {
			tenants[name] = trace.Tenants
			trace.Tenants++
		}
		trace.Jobs = append(trace.Jobs, Job{Arrival: arrival, Duration: duration, Tenant: tenants[name]})
	}
	slices.SortStableFunc(trace.Jobs, func(a, b Job) int { return cmp.Compare(a.Arrival, b.Arrival) })
	return trace, nil
}

func seconds(column, text string) (float64, error) {
	if n, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil && n >= 0 && n <= maxSeconds {
		return n, nil
	}
	return 0, fmt.Errorf("%s %q is not a number of seconds from 0 to %g", column, text, maxSeconds)
}
