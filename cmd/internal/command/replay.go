package command

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/replay"
	"github.com/fairlead/fairlead/config"
)

func (a *app) replayCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "replay FILE",
		Short: "Compare arrival order, turns and time on a recorded workload",
		Long: `Play a trace through the scheduler on a simulated clock, once for each way of sharing. It needs no agent.

FILE is CSV with the columns arrival, tenant and duration, in seconds. MISPLACED is the worker time that went to another tenant than
under max-min fairness. The waits are those of light tenants, which bring less work than the average tenant.`,
		Example: `  fairlead replay jobs.csv
  fairlead replay jobs.csv --slots 64 --load 120`,
		Args: cobra.ExactArgs(1),
	}
	slots := addNumberFlag(command, "slots", 16, 100_000, "how many jobs run at once")
	load := addNumberFlag(command, "load", 90, 1000, "scale arrivals so that the trace needs this percentage of the slots' time")
	command.RunE = func(_ *cobra.Command, args []string) error {
		if err := a.replay(args[0], replay.Options{Slots: *slots, Load: float64(*load) / 100}); err != nil {
			return usageError(err)
		}
		return nil
	}
	return command
}

func (a *app) replay(path string, o replay.Options) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	trace, err := replay.Read(file)
	if err != nil {
		return err
	}
	report := fmt.Sprintf("%d jobs of %d tenants on %d slots\nORDER    MISPLACED    WAIT P50    WAIT P99\n", len(trace.Jobs), trace.Tenants, o.Slots)
	for _, mode := range []struct {
		name  string
		share config.FairShare
	}{
		{"arrival", config.FairShare{}},
		{"turns", config.FairShare{Enabled: true}},
		{"time", config.FairShare{Enabled: true, By: config.ShareByTime}},
	} {
		o.Share = mode.share
		r, err := replay.Run(trace, o)
		if err != nil {
			return err
		}
		report += fmt.Sprintf("%-8s %7.1f %% %9.2f s %9.2f s\n", mode.name, 100*r.Misplaced, r.P50.Seconds(), r.P99.Seconds())
	}
	fmt.Fprint(a.out, report)
	return nil
}
