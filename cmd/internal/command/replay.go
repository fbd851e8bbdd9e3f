package command

import (
	"errors"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/replay"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
)

func (a *app) replayCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "replay FILE",
		Short: "Simulate a recorded workload with and without fair shares",
		Long: `Simulate how Fairlead would have scheduled your past jobs. The command compares several policies for
sharing workers between tenants. You do not need a running agent.

FILE is an export from a database or a spreadsheet, with one row for each job. Each row needs the
job's arrival time, tenant and duration. You can give start and end times instead of a duration. The
command recognises common column names, such as created_at and account_id. If a column has another
name, pass that name to the matching flag, such as --tenant. If the file has no header row, pass the
column's number instead, as in --tenant 2.

The MISPLACED column measures unfairness, so lower is better. For example, 20 % means that a fifth
of all worker time went to tenants that already had their fair share. Fair means that busy tenants
get equal worker time, and no tenant gets more than it needs (max-min fairness).

The WAIT columns show how long the jobs of small tenants waited to start. A tenant counts as small
if its jobs need less worker time in total than the average tenant's jobs. The columns ignore large
tenants, whose many jobs would otherwise dominate the figures.`,
		Example: `  fairlead replay jobs.csv
  fairlead replay jobs.csv --slots 64 --load 120 --slow-start
  fairlead replay export.csv --tenant shop --duration took --duration-unit ms`,
		Args: cobra.ExactArgs(1),
	}
	slots := addNumberFlag(command, "slots", 16, 100_000, "how many jobs run at once")
	load := addNumberFlag(command, "load", 90, 1000, "how busy the simulated workers are, in percent; the arrival times are scaled to produce this load")
	spareSlots := command.Flags().Bool("spare-slots", false, "add the row \"spare\", which shares worker time and turns on fair_share.spare_slots")
	slowStart := command.Flags().Bool("slow-start", false, "add the rows \"spare\" and \"slow\"; \"slow\" also turns on fair_share.slow_start, as the recommended preset does")
	format := addFormatFlags(command)
	command.RunE = func(_ *cobra.Command, args []string) error {
		f, err := format()
		if err != nil {
			return err
		}
		extra := config.FairShare{SpareSlots: *spareSlots || *slowStart, SlowStart: *slowStart}
		if err := a.replay(args[0], f, replay.Options{Slots: *slots, Load: float64(*load) / 100}, extra); err != nil {
			return usageError(err)
		}
		return nil
	}
	return command
}

// addFormatFlags adds the flags that describe the format of a replay's input file. Call the returned function after
// parsing to get the validated format.
func addFormatFlags(command *cobra.Command) func() (replay.Format, error) {
	var f replay.Format
	flags := command.Flags()
	flags.StringVar(&f.Arrival, "arrival", "", "the `column` with the time at which a job was enqueued")
	flags.StringVar(&f.Tenant, "tenant", "", "the `column` with a job's tenant")
	flags.StringVar(&f.Duration, "duration", "", "the `column` with a job's duration")
	flags.StringVar(&f.Start, "start", "", "the `column` with the time at which a job started")
	flags.StringVar(&f.End, "end", "", "the `column` with the time at which a job ended")
	flags.StringVar(&f.Decimal, "decimal", "", "the decimal `mark` in ambiguous numbers: point or comma")
	flags.StringVar(&f.Dates, "dates", "", "the `order` of day and month in ambiguous dates such as 01/02/2026: dmy or mdy")
	flags.Func("duration-unit", "the `unit` of durations that are plain numbers, such as ms (default: the unit in the column's name, or s)", setUnit(&f.DurationUnit))
	flags.Func("time-unit", "the `unit` of timestamps that are plain numbers; use d for spreadsheet dates, which count days", setUnit(&f.TimeUnit))
	most := addNumberFlag(command, "max-jobs", replay.DefaultMaxJobs, math.MaxInt32, "maximum number of jobs in FILE; a million jobs need up to 80 MiB of memory")
	return func() (replay.Format, error) {
		f.MaxJobs = *most
		f.Decimal, f.Dates = strings.ToLower(f.Decimal), strings.ToLower(f.Dates)
		if !slices.Contains([]string{"", replay.DecimalPoint, replay.DecimalComma}, f.Decimal) {
			return f, usagef("--decimal %q is not valid: use point or comma", f.Decimal)
		}
		if !slices.Contains([]string{"", replay.DayFirst, replay.MonthFirst}, f.Dates) {
			return f, usagef("--dates %q is not valid: use dmy or mdy", f.Dates)
		}
		return f, nil
	}
}

// setUnit returns a flag setter that parses the name of a time unit, such as "ms", into unit.
func setUnit(unit *time.Duration) func(string) error {
	return func(name string) (err error) {
		if *unit, err = parse.Duration("1" + name); err != nil || strings.ContainsAny(name, "0123456789.") {
			return errors.New("use ns, us, ms, s, m, h or d")
		}
		return nil
	}
}

// replay reads the trace at path, simulates it in arrival order and with both kinds of fair share, and prints a table
// of the results. The table also has a row for spare slots and for the slow start, if extra sets them.
func (a *app) replay(path string, f replay.Format, o replay.Options, extra config.FairShare) error {
	// The trace takes most of the heap and has no pointers. Frequent garbage collection is therefore cheap, and halves
	// the memory use.
	defer debug.SetGCPercent(debug.SetGCPercent(20))
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	trace, err := replay.Read(file, f)
	if err != nil {
		return err
	}
	for _, note := range trace.Notes {
		fmt.Fprintln(a.stderr, "replay:", note)
	}
	var report strings.Builder
	fmt.Fprintf(&report, "%d jobs of %d tenants on %d slots\nORDER    MISPLACED    WAIT P50    WAIT P99\n", len(trace.Jobs), trace.Tenants, o.Slots)
	for _, mode := range []struct {
		name  string
		share config.FairShare
	}{
		{"arrival", config.FairShare{}},
		{"turns", config.FairShare{Enabled: true}},
		{"time", config.FairShare{Enabled: true, By: config.ShareByTime}},
		{"spare", config.FairShare{Enabled: true, By: config.ShareByTime, SpareSlots: true}},
		{"slow", config.FairShare{Enabled: true, By: config.ShareByTime, SpareSlots: true, SlowStart: true}},
	} {
		if mode.share.SpareSlots && !extra.SpareSlots || mode.share.SlowStart && !extra.SlowStart {
			continue
		}
		o.Share = mode.share
		r, err := replay.Run(trace, o)
		if err != nil {
			return err
		}
		fmt.Fprintf(&report, "%-8s %7.1f %% %9.2f s %9.2f s\n", mode.name, 100*r.Misplaced, r.P50.Seconds(), r.P99.Seconds())
	}
	fmt.Fprint(a.stdout, report.String())
	return nil
}
