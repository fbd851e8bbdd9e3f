package replay

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Job is one row of a trace. Times are in seconds.
type Job struct {
	Arrival, Duration float64
	Tenant            int // numbered from 0
}

// Trace is a recorded workload. Its jobs are sorted by arrival time.
type Trace struct {
	Jobs    []Job
	Tenants int
	Notes   []string // messages for the user about how the table was read and what was skipped
}

// Format tells [Read] how to interpret a table where that cannot be detected. The zero value works for most exports.
type Format struct {
	// Each of these selects a column by its name or its 1-based number. "" searches for the usual names.
	Arrival, Tenant, Duration, Start, End string
	// These are the units of plain numbers. If one is 0, the unit comes from the column's name, and defaults to
	// seconds. Large times are instead read as Unix times in the unit that fits their size.
	DurationUnit, TimeUnit time.Duration

	Decimal string // DecimalPoint or DecimalComma; "" infers it from the first number with a mark
	Dates   string // DayFirst or MonthFirst; "" tries both if the reader can seek
	MaxJobs int    // 0 means DefaultMaxJobs
}

const (
	// DefaultMaxJobs is the default limit on the jobs in a trace. It keeps a replay within 512 MiB of memory.
	DefaultMaxJobs = 5_000_000
	// jobsPerTenant is the limit on jobs divided by the limit on tenants. Tenants are limited because the scheduler
	// keeps state for each one.
	jobsPerTenant = 50
	blockSize     = 4096

	// Spreadsheets store dates as days since 1900. These values are the years 2000 and 2100.
	firstSerialDay, lastSerialDay = 36526, 73051
)

var (
	errNoJobs = errors.New("the trace has no jobs: expected a header such as arrival,tenant,duration and a row for each job")

	totalLabel = regexp.MustCompile(`(?i)^(?:(?:grand )?totals?|sum):?$`)
)

// Read parses a table with one row per job into a Trace. Cells are separated by commas, semicolons, tabs or vertical
// bars, and the input may be compressed with gzip. Unneeded columns and any lines above the header are ignored.
func Read(in io.Reader, f Format) (*Trace, error) {
	trace, err := read(in, f)
	if file, ok := in.(io.ReadSeeker); ok && errors.Is(err, errDateOrder) {
		trace, err = readInBothOrders(file, f, err)
	}
	if err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	return trace, nil
}

// readInBothOrders reads file with day-first dates and again with month-first dates. It returns the trace if only one
// order is valid, or if the order makes no difference. If both are valid but differ, it returns the error ambiguous.
func readInBothOrders(file io.ReadSeeker, f Format, ambiguous error) (*Trace, error) {
	try := func(order string) (*Trace, error) {
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return nil, ambiguous
		}
		f.Dates = order
		return read(file, f)
	}
	// Keep only the extents of the first trace, so that only one trace is in memory at a time.
	dayFirst, dayErr := try(DayFirst)
	var dayExtents [2]float64
	if dayErr == nil {
		dayExtents = dayFirst.extents()
	}
	monthFirst, monthErr := try(MonthFirst)
	switch {
	case dayErr != nil && monthErr != nil && !errors.Is(dayErr, ambiguous) && dayErr.Error() != monthErr.Error():
		return nil, fmt.Errorf("neither date format fits: if dates start with the day, %w; if dates start with the month, %w", dayErr, monthErr)
	case dayErr != nil:
		return monthFirst, monthErr
	case monthErr != nil:
		return try(DayFirst)
	}
	if extents := monthFirst.extents(); math.Abs(extents[0]-dayExtents[0]) >= 1 || math.Abs(extents[1]-dayExtents[1]) >= 1 {
		return nil, ambiguous
	}
	return monthFirst, nil
}

// extents returns the time from the first arrival to the last, and the longest job duration, in seconds. Swapping day
// and month changes at least one of them, unless all times fall on the same day.
func (t *Trace) extents() [2]float64 {
	longest := slices.MaxFunc(t.Jobs, func(a, b Job) int { return cmp.Compare(a.Duration, b.Duration) })
	return [2]float64{t.Jobs[len(t.Jobs)-1].Arrival - t.Jobs[0].Arrival, longest.Duration}
}

// traceReader holds the state of one pass over a table, which converts its rows into jobs.
type traceReader struct {
	*table
	cells     cellParser
	blocks    [][]Job // chunks of blockSize jobs; a single slice would be copied each time it grew
	jobs      int
	tenants   map[string]int
	notations [numRoles]notation // the notation of each column's first value; start and end share roleEnd's entry
	notDays   bool               // some start or end cannot be a spreadsheet date in days

	guessed  [numRoles]time.Duration // the unit guessed so far from the size of each column's numbers
	unitNote string                  // a note for the user, set if the numbers suggest several units

	incomplete, firstIncomplete int // the number of rows that lack a time, and the line of the first
}

// read makes one pass over the table in in, and returns its trace. It skips the last row if that is a row of totals.
func read(in io.Reader, f Format) (*Trace, error) {
	t, err := openTable(in, f)
	if err != nil {
		return nil, err
	}
	f.MaxJobs = cmp.Or(f.MaxJobs, DefaultMaxJobs)
	r := &traceReader{table: t, cells: cellParser{Format: f, semicolons: t.separator == ';'}, tenants: map[string]int{}}
	var total []string // a row that looks like a total; it is skipped only if it is the last
	totalLine := 0
	for {
		row, line, err := t.next()
		if errors.Is(err, io.EOF) {
			return r.finish(totalLine)
		}
		if err == nil && total != nil {
			err = r.addRow(total, totalLine)
			total, totalLine = nil, 0
		}
		if err == nil && r.isTotal(row) {
			total, totalLine = slices.Clone(row), line
		} else if err == nil {
			err = r.addRow(row, line)
		}
		if err != nil {
			return nil, err
		}
	}
}

// isTotal reports whether row has a label such as "Total" in place of a tenant.
func (r *traceReader) isTotal(row []string) bool {
	name := row[r.byRole[roleTenant].index]
	_, known := r.tenants[name]
	return !known && totalLabel.MatchString(name) || isNull(name) && totalLabel.MatchString(row[0])
}

// addRow converts row into a job, and appends it. It skips and counts a row that lacks a time. line is used in
// messages.
func (r *traceReader) addRow(row []string, line int) error {
	times := []role{roleArrival, roleDuration, roleStart, roleEnd}
	// Skip such a row before parsing any cell, so that its numbers do not affect the guessed unit of a column.
	if slices.ContainsFunc(times, func(of role) bool { return r.has(of) && isNull(row[r.byRole[of].index]) }) {
		r.incomplete++
		r.firstIncomplete = cmp.Or(r.firstIncomplete, line)
		return nil
	}
	var values [numRoles]float64
	for _, role := range times {
		if !r.has(role) {
			continue
		}
		text := row[r.byRole[role].index]
		var err error
		if values[role], err = r.parseValue(role, text); err != nil {
			return fmt.Errorf("row %d: %v %.64q: %w", line, role, text, err)
		}
	}
	job := Job{Arrival: values[roleArrival], Duration: values[roleDuration], Tenant: r.tenantIndex(row[r.byRole[roleTenant].index])}
	if !r.has(roleDuration) {
		job.Duration = values[roleEnd] - values[roleStart]
	}
	switch {
	case r.has(roleArrival):
	case r.has(roleStart):
		job.Arrival = values[roleStart]
	default:
		job.Arrival = values[roleEnd] - job.Duration
	}
	switch most := r.cells.MaxJobs; {
	case job.Duration < 0:
		return fmt.Errorf("row %d: the job ends before it starts: check --start and --end, and export times in UTC", line)
	case r.jobs == most:
		return fmt.Errorf("the trace has more than %d jobs: export a shorter period, or raise --max-jobs", most)
	case len(r.tenants) > max(most, DefaultMaxJobs)/jobsPerTenant:
		return fmt.Errorf("the column %q has more than %d tenants: check --tenant. To allow more tenants, raise --max-jobs", r.byRole[roleTenant].name, len(r.tenants)-1)
	}
	if r.jobs%blockSize == 0 {
		r.blocks = append(r.blocks, make([]Job, 0, blockSize))
	}
	r.blocks[r.jobs/blockSize] = append(r.blocks[r.jobs/blockSize], job)
	r.jobs++
	return nil
}

// parseValue parses a duration or time cell into seconds. It fails if a time's notation differs from earlier values.
func (r *traceReader) parseValue(of role, text string) (float64, error) {
	unit := r.byRole[of].unit
	if of == roleDuration {
		return r.cells.parseDuration(text, unit)
	}
	seconds, written, err := r.cells.parseInstant(text, unit, func(n float64) (time.Duration, error) { return r.guessUnit(of, n) })
	if err != nil {
		return 0, err
	}
	if of != roleArrival {
		of = roleEnd
		r.notDays = r.notDays || cmp.Or(r.cells.TimeUnit, unit) != 0 || seconds < firstSerialDay || seconds > lastSerialDay
	}
	if r.notations[of] = cmp.Or(r.notations[of], written); r.notations[of] != written {
		return 0, fmt.Errorf("this value is %s, but an earlier value is %s: write all values in the same format", written, r.notations[of])
	}
	return seconds, nil
}

// tenantIndex returns the index of the named tenant, and assigns the next index to a new name. Names are compared byte
// for byte, as in a queue.
func (r *traceReader) tenantIndex(name string) int {
	if name == `\N` || name == "NULL" {
		name = ""
	}
	number, known := r.tenants[name]
	if !known {
		number = len(r.tenants)
		r.tenants[strings.Clone(name)] = number
	}
	return number
}

// finish checks that no ambiguity remains, and returns the sorted trace with its notes. totalLine is the line of a
// skipped row of totals, or 0.
func (r *traceReader) finish(totalLine int) (*Trace, error) {
	trace := Trace{Jobs: slices.Concat(r.blocks...), Tenants: len(r.tenants)}
	switch {
	case len(trace.Jobs) == 0 && r.incomplete > 0:
		return nil, fmt.Errorf("the trace has no jobs: every row lacks a time. %s", r.describe())
	case len(trace.Jobs) == 0:
		return nil, errNoJobs
	case r.cells.ambiguous != "":
		return nil, fmt.Errorf("the point in %s can mean decimals or thousands: use --decimal point or --decimal comma", r.cells.ambiguous)
	// Only start and end times need a known unit, because arrivals are scaled anyway.
	case r.has(roleEnd) && !r.notDays:
		return nil, fmt.Errorf("%q could be in days (as in a spreadsheet) or in seconds: use --time-unit d or --time-unit s", r.byRole[roleEnd].name)
	}
	if sources := r.describe(); sources != "" {
		trace.Notes = append(trace.Notes, sources)
	}
	if r.cells.Decimal == DecimalComma {
		trace.Notes = append(trace.Notes, "the decimal mark is the comma")
	}
	if r.unitNote != "" {
		trace.Notes = append(trace.Notes, r.unitNote)
	}
	if r.incomplete > 0 {
		trace.Notes = append(trace.Notes, fmt.Sprintf("rows left out because they lack a time: %d, first row %d", r.incomplete, r.firstIncomplete))
	}
	if _, some := r.tenants[""]; some {
		trace.Notes = append(trace.Notes, "the jobs without a tenant count as one tenant")
	}
	if totalLine > 0 {
		trace.Notes = append(trace.Notes, fmt.Sprintf("row %d is left out as a total", totalLine))
	}
	slices.SortStableFunc(trace.Jobs, func(a, b Job) int { return cmp.Compare(a.Arrival, b.Arrival) })
	return &trace, nil
}
