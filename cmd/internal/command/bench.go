package command

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/bench"
	"github.com/fairlead/fairlead/cmd/internal/worker"
)

// benchHelp returns the long help text of "fairlead bench", including the list of benchmark cases.
func benchHelp() string {
	width := 0
	for _, c := range bench.Cases {
		width = max(width, len(c.Name))
	}
	var cases strings.Builder
	for _, c := range bench.Cases {
		fmt.Fprintf(&cases, "  %-*s %s\n", width, c.Name, c.Description)
	}
	return `Measure throughput and latency, using 256-byte jobs and 64 handlers. The command starts its own
agents and servers, and removes them afterwards.

Results use the format of Go's benchmarks, so benchstat can compare them. Absolute rates vary
between runs, so compare the ratios instead. For example, "0.8 of-plain" means 80 % as fast as a
plain JetStream work queue in the same round. A ratio such as "1.5 times-leader" compares median
times, so less is better.

` + cases.String()
}

func (a *app) benchCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "bench",
		Short: "Compare Fairlead's speed with a plain JetStream work queue",
		Long:  benchHelp(),
		Example: `  fairlead bench
  fairlead bench --run 'plain|tenants=1000'
  fairlead bench --sync --run Publish
  fairlead bench --sync-time 2ms --rtt 0.5ms --samples 100 --run Deliver/replicas=3
  fairlead bench --profile fleet --sync-time 2ms --messages 3000
  fairlead bench --rtt 2ms --run handlers --baseline ./fairlead-old -o table
  fairlead bench --rounds 6 >old.txt      # and >new.txt with another version; then benchstat old.txt new.txt`,
		Args: cobra.NoArgs,
	}
	var o bench.Options
	command.Flags().StringVar(&o.URL, "nats", "", "use this NATS server, and skip the cases with replicas=3 (default: start temporary servers)")
	addDurationFlag(command, &o.RTT, "rtt", 0, "add this delay to each round trip to NATS, and between its servers")
	command.Flags().BoolVar(&o.Sync, "sync", false, "make the servers sync every write to disk, as with sync_interval: always")
	addDurationFlag(command, &o.SyncTime, "sync-time", time.Microsecond, "add this delay to each sync of the servers; implies --sync, and needs strace")
	baseline := command.Flags().String("baseline", "", "the path of another fairlead binary to measure for comparison")
	list := command.Flags().Bool("list", false, "list the profiles and exit")
	selection, output := addBenchSelection(command), addBenchOutput(command)
	messages := addNumberFlag(command, "messages", 20_000, math.MaxInt, "number of jobs in each measurement")
	samples := addNumberFlag(command, "samples", 500, math.MaxInt, "number of jobs or bursts in Publish/serial and the Deliver cases (at most --messages), and of pulls in the latency profile")
	rounds := addNumberFlag(command, "rounds", 1, math.MaxInt, "number of rounds; benchstat needs six or more")
	command.RunE = func(command *cobra.Command, _ []string) (err error) {
		if *list {
			return listBenchProfiles(a.stdout)
		}
		if err := checkBenchServers(o); err != nil {
			return err
		}
		if o.Cases, err = selection(o.URL != ""); err != nil {
			return err
		}
		if *baseline != "" {
			if _, err := exec.LookPath(*baseline); err != nil {
				return usagef("--baseline: %w", err)
			}
		}
		o.Sync = o.Sync || o.SyncTime > 0
		if o.Cases = bench.ForDisk(o.Cases, o.Disk); len(o.Cases) == 0 {
			return usagef("--run matches only a case that needs --sync")
		}
		o.Messages, o.Samples, o.Rounds = max(*messages, 2), *samples, *rounds // a rate needs at least two jobs
		return a.runBench(command.Context(), o, *baseline, output)
	}
	command.AddCommand(&cobra.Command{
		Use: "nats-server", Hidden: true, DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error { return bench.Serve(args) },
	})
	return command
}

// checkBenchServers returns a usage error if --nats is combined with a flag that only applies to servers that bench
// starts itself.
func checkBenchServers(o bench.Options) error {
	switch {
	case o.URL == "":
		return nil
	case o.RTT > 0:
		return usagef("--rtt works only with the servers that bench starts; leave out --nats")
	case o.SyncTime > 0:
		return usagef("--sync-time works only with the servers that bench starts; leave out --nats")
	case o.Sync:
		return usagef(`--sync configures only the servers that bench starts. Either leave out --nats, or leave out --sync and set "sync_interval: always" on your own server`)
	}
	return nil
}

// runBench runs the benchmarks in a temporary folder, shows a progress bar, and writes the results to output. baseline
// is the path of another fairlead binary to compare with, or "".
func (a *app) runBench(ctx context.Context, o bench.Options, baseline string, output *benchOutput) error {
	return a.withTempDir(ctx, func(ctx context.Context, dir string) error {
		o.Dir = dir
		if err := a.setBenchPrograms(ctx, &o, baseline); err != nil {
			return err
		}
		if err := output.begin(a.stdout, o.Disk); err != nil {
			return err
		}
		bar := a.newProgressBar(1, "")
		o.Progress = func(done, total int, what string) {
			bar.ChangeMax(total)
			bar.Describe(what)
			_ = bar.Set(done)
		}
		o.Result = func(r bench.Result) error { return output.add(a.stdout, r) }
		err := output.withCPUProfile(func() error { return bench.Run(ctx, o) })
		_ = bar.Finish()
		if len(output.report.Results) == 0 {
			return err
		}
		return errors.Join(err, output.finish(a.stdout)) // if a case fails, still report the earlier results
	})
}

// setBenchPrograms sets the functions with which o starts its servers and agents. If baseline names another fairlead
// binary, it also adds the cases that measure that binary.
func (a *app) setBenchPrograms(ctx context.Context, o *bench.Options, baseline string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o.Start, o.StartServer = a.processStarter(self), a.processStarter(self)
	if o.SyncTime > 0 {
		strace, err := bench.SlowSyncs(ctx, o.SyncTime)
		if err != nil {
			return fmt.Errorf("--sync-time: %w", err)
		}
		o.StartServer = a.processStarter(strace[0], append(strace[1:], self)...)
	}
	if baseline == "" {
		return nil
	}
	o.StartBaseline = a.processStarter(baseline)
	o.Cases, err = bench.WithBaseline(o.Cases, o.Dir, func(c bench.Case, path string) bool {
		err := exec.CommandContext(ctx, baseline, "validate", "--config", path).Run()
		if err != nil {
			fmt.Fprintf(a.stderr, "%s runs without a baseline, because %s does not accept its settings.\n", c.Name, baseline)
		}
		return err == nil
	})
	return err
}

// processStarter returns a function that starts the program at path, with leadingArgs followed by args. The stop
// function that it returns sends SIGTERM to the process and waits for it to exit.
func (a *app) processStarter(path string, leadingArgs ...string) func(args ...string) (stop func(), err error) {
	return func(args ...string) (func(), error) {
		command := exec.Command(path, slices.Concat(leadingArgs, args)...)
		command.Stderr, command.SysProcAttr = a.stderr, worker.ProcAttr()
		if err := command.Start(); err != nil {
			return nil, err
		}
		return func() {
			_ = command.Process.Signal(syscall.SIGTERM)
			_ = command.Wait()
		}, nil
	}
}
