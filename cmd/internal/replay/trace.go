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

// Trace is a workload. Its jobs are in the order of arrival.
type Trace struct {
	Jobs    []Job
	Tenants int
	Notes   []string // for people: how the table was read, and what was left out
}

// Format says what a table does not show by itself. The zero value reads most exports.
type Format struct {
	// The columns, each by its name or by its number from 1. "" looks for the usual names.
	Arrival, Tenant, Duration, Start, End string
	// The units of plain numbers. 0 is the unit in the column's name; else seconds, or for a column of large times whatever makes them Unix times.
	DurationUnit, TimeUnit time.Duration

	Decimal string // DecimalPoint or DecimalComma; "" goes by the first number that has a mark
	Dates   string // DayFirst or MonthFirst; "" takes the one that fits, if the reader can seek
	MaxJobs int    // 0 is DefaultMaxJobs
}

const (
	// DefaultMaxJobs keeps a replay within 512 MiB.
	DefaultMaxJobs = 5_000_000
	// jobsPerTenant scales the limit on tenants, each of which has a line in the scheduler, with that on jobs.
	jobsPerTenant = 50
	blockSize     = 4096

	// Spreadsheets count days from 1900. These are the years 2000 and 2100.
	firstSerialDay, lastSerialDay = 36526, 73051
)

var (
	errNoJobs = errors.New("the trace has no jobs: expected a header such as arrival,tenant,duration and a row for each job")

	totalLabel = regexp.MustCompile(`(?i)^(?:(?:grand )?totals?|sum):?$`)
)

// Read reads a table with a row for each job: comma-, semicolon-, tab- or bar-separated text, which may be compressed with gzip.
// Other columns, and what stands above the header, are ignored.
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

// readInBothOrders returns the trace if only one order of day and month fits, or if the order makes no difference.
func readInBothOrders(file io.ReadSeeker, f Format, ambiguous error) (*Trace, error) {
	try := func(order string) (*Trace, error) {
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return nil, ambiguous
		}
		f.Dates = order
		return read(file, f)
	}
	// Only the sizes of the first reading are kept, so that one trace is in memory at a time.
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

// extents returns the span of the arrivals and the longest duration. One of them depends on the order of day and month, unless all
// times are of one day.
func (t *Trace) extents() [2]float64 {
	longest := slices.MaxFunc(t.Jobs, func(a, b Job) int { return cmp.Compare(a.Duration, b.Duration) })
	return [2]float64{t.Jobs[len(t.Jobs)-1].Arrival - t.Jobs[0].Arrival, longest.Duration}
}

// traceReader is one pass over a table.
type traceReader struct {
	*table
	cells     cellParser
	blocks    [][]Job // of blockSize: one slice would leave a copy behind each time it grew
	jobs      int
	tenants   map[string]int
	notations [numRoles]notation // of the first value; the start and the end share that of the end
	notDays   bool               // a start or an end cannot be a spreadsheet's count of days

	guessed  [numRoles]time.Duration // the unit that the sizes of a column's numbers suggest so far
	unitNote string                  // set if they suggest more than one

	incomplete, firstIncomplete int // rows without a time, and the line of the first
}

func read(in io.Reader, f Format) (*Trace, error) {
	t, err := openTable(in, f)
	if err != nil {
		return nil, err
	}
	f.MaxJobs = cmp.Or(f.MaxJobs, DefaultMaxJobs)
	r := &traceReader{table: t, cells: cellParser{Format: f, semicolons: t.separator == ';'}, tenants: map[string]int{}}
	var total []string // a row that is the sum of the others if it is the last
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

func (r *traceReader) isTotal(row []string) bool {
	name := row[r.byRole[roleTenant].index]
	_, known := r.tenants[name]
	return !known && totalLabel.MatchString(name) || isNull(name) && totalLabel.MatchString(row[0])
}

func (r *traceReader) addRow(row []string, line int) error {
	times := []role{roleArrival, roleDuration, roleStart, roleEnd}
	// The other cells of such a row are not read, so that they have no say in the unit of their column.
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

// tenantIndex returns a tenant's number. As in a queue, names that differ in any byte are different tenants.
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

func (r *traceReader) finish(totalLine int) (*Trace, error) {
	trace := Trace{Jobs: slices.Concat(r.blocks...), Tenants: len(r.tenants)}
	switch {
	case len(trace.Jobs) == 0 && r.incomplete > 0:
		return nil, fmt.Errorf("the trace has no jobs: every row lacks a time. %s", r.describe())
	case len(trace.Jobs) == 0:
		return nil, errNoJobs
	case r.cells.ambiguous != "":
		return nil, fmt.Errorf("the point in %s can mean decimals or thousands: use --decimal point or --decimal comma", r.cells.ambiguous)
	case r.has(roleEnd) && !r.notDays: // the unit of arrivals alone does not matter, since they are scaled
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
