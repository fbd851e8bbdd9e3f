package command

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/bench"
	"github.com/fairlead/fairlead/cmd/internal/worker"
)

func (a *app) benchCommand() *cobra.Command {
	var cases strings.Builder
	for _, c := range bench.Cases {
		fmt.Fprintf(&cases, "  %-27s %s\n", c.Name, c.Shows)
	}
	command := &cobra.Command{
		Use:   "bench",
		Short: "Compare Fairlead's speed with a plain JetStream work queue",
		Long: `Measure throughput and latency, using 256-byte jobs and 64 handlers. The command starts its own
agents and servers, and removes them afterwards.

Results use the format of Go's benchmarks, so benchstat can compare them. Absolute rates vary
between runs, so compare the ratios instead. For example, "0.8 of-plain" means 80 % as fast as a
plain JetStream work queue in the same round.

` + cases.String(),
		Example: `  fairlead bench
  fairlead bench --run 'plain|tenants=1000'
  fairlead bench --sync --run Publish
  fairlead bench --rtt 2ms --run handlers --baseline ./fairlead-old -o table
  fairlead bench --rounds 6 >old.txt      # and >new.txt with another version; then benchstat old.txt new.txt`,
		Args: cobra.NoArgs,
	}
	var o bench.Options
	command.Flags().StringVar(&o.URL, "nats", "", "use this NATS server, and skip the cases with replicas=3 (default: start temporary servers)")
	addSpanFlag(command, &o.RTT, "rtt", 0, "add this delay to each round trip to NATS")
	command.Flags().BoolVar(&o.Sync, "sync", false, "make the servers sync every write to disk, as with sync_interval: always")
	baseline := command.Flags().String("baseline", "", "the path of another fairlead binary to measure for comparison")
	list := command.Flags().Bool("list", false, "list the profiles and exit")
	selection, output := addBenchSelection(command), addBenchOutput(command)
	messages := addNumberFlag(command, "messages", 20_000, math.MaxInt, "number of jobs in each measurement")
	rounds := addNumberFlag(command, "rounds", 1, math.MaxInt, "number of rounds; benchstat needs six or more")
	command.RunE = func(command *cobra.Command, _ []string) (err error) {
		if *list {
			return listBenchProfiles(a.out)
		}
		if o.RTT > 0 && o.URL != "" {
			return usagef("--rtt works only with the servers that bench starts; leave out --nats")
		}
		if o.Sync && o.URL != "" {
			return usagef(`--sync configures only the servers that bench starts. Either leave out --nats, or leave out --sync and set "sync_interval: always" on your own server`)
		}
		if o.Cases, err = selection(o.URL != ""); err != nil {
			return err
		}
		if *baseline != "" {
			if _, err := exec.LookPath(*baseline); err != nil {
				return usagef("--baseline: %w", err)
			}
			o.Cases = bench.WithBaseline(o.Cases)
			o.StartBaseline = func(args ...string) (func(), error) { return a.startBinary(*baseline, args) }
		}
		o.Start, o.Messages, o.Rounds = a.startSelf, max(*messages, 2), *rounds // a rate needs two
		return a.runBench(command.Context(), o, output)
	}
	command.AddCommand(&cobra.Command{
		Use: "nats-server", Hidden: true, DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error { return bench.Serve(args) },
	})
	return command
}

// runBench measures in a temporary folder, with a progress bar.
func (a *app) runBench(ctx context.Context, o bench.Options, output *benchOutput) error {
	if err := output.begin(a.out, o.Sync); err != nil {
		return err
	}
	return a.withTemporary(ctx, func(ctx context.Context, dir string) error {
		bar := a.progress(1, "")
		o.Dir = dir
		o.Progress = func(done, total int, what string) {
			bar.ChangeMax(total)
			bar.Describe(what)
			_ = bar.Set(done)
		}
		o.Result = func(r bench.Result) error { return output.add(a.out, r) }
		err := output.profiled(func() error { return bench.Run(ctx, o) })
		_ = bar.Finish()
		if len(output.report.Results) == 0 {
			return err
		}
		return errors.Join(err, output.end(a.out)) // a case that fails does not discard those before it
	})
}

// startSelf runs this program with args as a process of its own, until stop is called.
func (a *app) startSelf(args ...string) (stop func(), err error) {
	path, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return a.startBinary(path, args)
}

// startBinary runs a program until stop is called.
func (a *app) startBinary(path string, args []string) (stop func(), err error) {
	command := exec.Command(path, args...)
	command.Stderr, command.SysProcAttr = a.errs, worker.ProcAttr()
	if err := command.Start(); err != nil {
		return nil, err
	}
	return func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		_ = command.Wait()
	}, nil
}
