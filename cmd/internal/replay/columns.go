package replay

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// A role identifies the job attribute that a column provides, such as the arrival time or the tenant.
type role int

const (
	roleArrival role = iota
	roleTenant
	roleDuration
	roleStart
	roleEnd
	numRoles
)

func (r role) String() string { return usualNames[r][0] }

// usualNames lists the column names that are recognised for each role without a flag, in order of preference. They are
// in the form that normalizeName returns.
var usualNames = [numRoles][]string{
	roleArrival: strings.Fields("arrival arrivaltime arrivedat enqueuedat enqueued queuedat submittedat submittime createdat created insertedat datecreated receivedat received timestamp time"),
	roleTenant: strings.Fields("tenant tenantid key account accountid customer customerid organization organizationid organisation org orgid " +
		"workspace workspaceid team teamid app appid owner user userid"),
	roleDuration: strings.Fields("duration runtime executiontime elapsed elapsedtime"),
	roleStart:    strings.Fields("start startedat started starttime starttimestamp performedat attemptedat datestarted"),
	roleEnd:      strings.Fields("end endedat finishedat finished completedat finalizedat endtime endtimestamp finishtime datedone"),
}

var (
	notAlphanumeric = regexp.MustCompile(`[^\pL\pN]`)
	// lastWord splits the last word, which may be a unit, from a column name such as duration_ms, "Duration (ms)" or
	// durationMs.
	lastWord = regexp.MustCompile(`^(.*?)(?:[ _]in)?(?:[^\pL\pN]+(\pL+)[^\pL\pN]*|(\p{Lu}\p{Ll}+))$`)
)

type column struct {
	index int           // -1 if the column is missing or not needed
	name  string        // the name to show in messages
	unit  time.Duration // the unit at the end of the name, or 0
}

// columns records which column of a table provides each job attribute.
type columns struct {
	header   []string // without trailing empty cells
	numbered bool     // the flags give column numbers, and header is really the first data row
	byRole   [numRoles]column
	problem  error // why this row cannot be the header, or nil
}

func (c *columns) has(r role) bool { return c.byRole[r].index >= 0 }

// lastIndex returns the highest index among the columns that the replay uses.
func (c *columns) lastIndex() int {
	return slices.MaxFunc(c.byRole[:], func(a, b column) int { return a.index - b.index }).index
}

// findColumns treats row as the header, and finds the column for each job attribute. If a required column is missing,
// the result's problem field says which.
func findColumns(row []string, f Format) columns {
	var c columns
	for _, name := range row {
		c.header = append(c.header, strings.TrimSpace(name))
	}
	given := [numRoles]string{f.Arrival, f.Tenant, f.Duration, f.Start, f.End}
	c.numbered = given != [numRoles]string{} && !slices.ContainsFunc(given[:], func(name string) bool { return strings.Trim(name, "0123456789") != "" })
	if !c.numbered {
		c.header = c.header[:trimmedLen(c.header)]
	}
	for r := range numRoles {
		c.byRole[r] = c.find(r, given[r])
		if given[r] != "" && !c.has(r) && c.problem == nil {
			c.problem = fmt.Errorf("--%v: the table has no column %q; its columns are %s", r, given[r], c.list())
		}
	}
	if c.problem == nil {
		c.selectNeeded(given)
	}
	c.numbered = c.numbered && !slices.ContainsFunc(c.byRole[:], func(one column) bool { return one.index >= 0 && one.name == c.header[one.index] })
	return c
}

// find returns the column for role r. given is the column name or 1-based number from a flag; if it is empty, find
// tries the role's usual names. The result's index is -1 if no column matches.
func (c *columns) find(r role, given string) column {
	if n, err := strconv.Atoi(given); err == nil && n >= 1 && n <= len(c.header) {
		return column{index: n - 1, name: "column " + given}
	}
	wanted := usualNames[r]
	if given != "" {
		wanted = []string{normalizeName(given)}
	}
	for _, want := range wanted {
		for i, name := range c.header {
			bare, unit := splitUnit(name)
			if normalizeName(name) == want || r != roleTenant && normalizeName(bare) == want {
				return column{index: i, name: name, unit: unit}
			}
		}
	}
	return column{index: -1}
}

// selectNeeded discards the redundant time columns, and sets c.problem if a required column is missing. given holds the
// column names from the flags. An end column that a flag names takes precedence over a duration column that was found
// automatically.
func (c *columns) selectNeeded(given [numRoles]string) {
	hasStartAndEnd := c.has(roleStart) && c.has(roleEnd)
	if hasStartAndEnd && given[roleDuration] == "" && given[roleEnd] != "" {
		c.byRole[roleDuration].index = -1
	}
	if c.has(roleDuration) && (c.has(roleArrival) || c.has(roleStart)) {
		c.byRole[roleEnd].index = -1
	}
	if c.has(roleDuration) && c.has(roleArrival) {
		c.byRole[roleStart].index = -1
	}
	missing := func(r role, otherwise string) {
		c.problem = fmt.Errorf("the table has no column %q; its columns are %s: choose one with --%v%s", r, c.list(), r, otherwise)
	}
	switch {
	case !c.has(roleArrival) && !c.has(roleStart) && !c.has(roleEnd):
		missing(roleArrival, ", or give its number if there is no header")
	case !c.has(roleTenant):
		missing(roleTenant, "")
	case !c.has(roleDuration) && !hasStartAndEnd:
		missing(roleDuration, ", or two with --start and --end")
	}
}

// closerThan reports whether c is a better candidate for the header row than other. The row with more recognised
// columns wins, and then the row with more cells.
func (c *columns) closerThan(other *columns) bool {
	found := func(c *columns) (n int) {
		for r := range numRoles {
			if c.has(r) {
				n++
			}
		}
		return n
	}
	return other.problem == nil || found(c) > found(other) || found(c) == found(other) && len(c.header) > len(other.header)
}

func (c *columns) list() string { return fmt.Sprintf("%.400q", strings.Join(c.header, ", ")) }

// describe returns a note that names the columns used for each job's arrival, tenant and duration. It returns "" if the
// columns have exactly those names.
func (c *columns) describe() string {
	arrival, duration := c.byRole[roleArrival].name, c.byRole[roleDuration].name
	if !c.has(roleDuration) {
		duration = c.byRole[roleEnd].name + " minus " + c.byRole[roleStart].name
	}
	switch {
	case c.has(roleArrival):
	case c.has(roleStart):
		arrival = c.byRole[roleStart].name
	default:
		arrival = c.byRole[roleEnd].name + " minus " + duration
	}
	if normalizeName(arrival+c.byRole[roleTenant].name+duration) == "arrivaltenantduration" {
		return ""
	}
	return fmt.Sprintf("arrival is %q, tenant is %q, duration is %q", arrival, c.byRole[roleTenant].name, duration)
}

// normalizeName lower-cases a column name and removes everything but letters and digits, so that created_at, "Created
// At" and createdAt are equal.
func normalizeName(name string) string {
	return strings.ToLower(notAlphanumeric.ReplaceAllString(name, ""))
}

// splitUnit splits a column name such as duration_ms into its base name and time unit. If there is no unit, it returns
// name and 0.
func splitUnit(name string) (string, time.Duration) {
	if m := lastWord.FindStringSubmatch(name); m != nil {
		if unit, err := parse.Duration("1" + strings.ToLower(m[2]+m[3])); err == nil {
			return m[1], unit
		}
	}
	return name, 0
}
