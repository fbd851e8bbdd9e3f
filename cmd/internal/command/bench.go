package command

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	"github.com/fairlead/fairlead/internal/benchworker"
)

// describeBenchCases returns a line of help for each case.
func describeBenchCases(all []bench.Case) string {
	width := 0
	for _, c := range all {
		width = max(width, len(c.Name))
	}
	var cases strings.Builder
	for _, c := range all {
		fmt.Fprintf(&cases, "  %-*s %s\n", width, c.Name, c.Description)
	}
	return cases.String()
}

// benchHelp returns the long help text of "fairlead bench", including the list of benchmark cases.
func benchHelp() string {
	return `Measure throughput and latency, using 256-byte jobs and 64 handlers. The command starts its own
agents and servers, and removes them afterwards.

Results use the format of Go's benchmarks, so benchstat can compare them. Absolute rates vary
between runs, so compare the ratios instead. For example, "0.8 of-plain" means 80 % as fast as a
plain JetStream work queue in the same round. A ratio such as "1.5 times-leader" compares median
times, so less is better.

` + describeBenchCases(bench.Cases) + `
--apps adds the cases below, which measure what apps run. They use the queue from init, ten
tenants, and workers that are separate processes. Each also runs on three servers, as in
App/replicas=3/varied. All but App/idle work through a backlog: the varied cases through half of
--messages, and App/empty=1 through a twentieth. The agents first idle for four seconds, because a
new leader is slower. The first tenth of the jobs is not timed. A full history has 100,000 jobs, or
ten times --messages if that is less.

idle-ns is the mean time from the end of a job to the start of the next in the same slot. cpu-ns is
the CPU time of the workers, agents and servers for each job. It needs Linux, and leaves out the
server of --nats.

--baseline replaces only the agents. With --baseline-worker, the baseline of an App case also has
its own client, and a case that ends in /old-client runs that client with the current agents. In
Fairlead's repository, "integration/peers/build-release COMMIT" builds both programs.

` + describeBenchCases(bench.AppCases)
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
  fairlead bench --apps --sync-time 2ms --run 'App/.*varied$'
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
	baselineWorker := command.Flags().String("baseline-worker", "", "the path of a worker with the client of --baseline, for the App cases")
	list := command.Flags().Bool("list", false, "list the profiles and exit")
	selection, output := addBenchSelection(command), addBenchOutput(command)
	messages := addNumberFlag(command, "messages", 20_000, math.MaxInt, "number of jobs in each measurement")
	samples := addNumberFlag(command, "samples", 500, math.MaxInt, "number of jobs or bursts in Publish/serial, App/idle and the Deliver cases (at most --messages), and of pulls in the latency profile")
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
		if err := a.setBenchWorkers(&o, *baseline, *baselineWorker); err != nil {
			return err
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
		RunE: func(command *cobra.Command, args []string) error {
			return a.runNATSServer(command, append([]string{"--log", os.DevNull}, args...))
		},
	}, &cobra.Command{
		Use: "worker", Hidden: true, DisableFlagParsing: true,
		RunE: func(command *cobra.Command, args []string) error {
			return benchworker.Run(command.Context(), args, a.stdin, a.stdout)
		},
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
		o.Dir, o.InitFile, o.WarmUp = dir, starterConfig, bench.LeaderWarmUp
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
	o.Cases, err = o.WithBaseline(func(c bench.Case, path string) bool {
		err := exec.CommandContext(ctx, baseline, "validate", "--config", path).Run()
		if err != nil {
			fmt.Fprintf(a.stderr, "%s runs without a baseline, because %s does not accept its settings.\n", c.Name, baseline)
		}
		return err == nil
	})
	return err
}

// setBenchWorkers sets the functions with which o runs the workers of the App cases. baseline and baselineWorker are
// the values of their flags.
func (a *app) setBenchWorkers(o *bench.Options, baseline, baselineWorker string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o.Worker = a.benchWorker(self, "bench", "worker")
	if baselineWorker == "" {
		return nil
	}
	if baseline == "" || !slices.ContainsFunc(o.Cases, bench.Case.HasWorkers) {
		return usagef("--baseline-worker needs --baseline, and an App case of --apps")
	}
	if _, err := exec.LookPath(baselineWorker); err != nil {
		return usagef("--baseline-worker: %w", err)
	}
	o.BaselineWorker = a.benchWorker(baselineWorker)
	return nil
}

// benchWorker returns a function that runs the program at path as a worker, with leadingArgs before its own.
func (a *app) benchWorker(path string, leadingArgs ...string) bench.Worker {
	return func(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
		command := exec.CommandContext(ctx, path, slices.Concat(leadingArgs, args)...)
		command.Stdin, command.Stdout, command.Stderr, command.SysProcAttr = in, out, a.stderr, worker.ProcAttr()
		return command.Run()
	}
}

// processStarter returns a function that starts the program at path, with leadingArgs followed by args. The stop
// function that it returns sends SIGTERM to the process and waits for it to exit.
func (a *app) processStarter(path string, leadingArgs ...string) func(args ...string) (stop func(), err error) {
	return func(args ...string) (func(), error) {
		command := exec.Command(path, slices.Concat(leadingArgs, args)...)
		// A benchmark's jobs may be lost. The variable works for a baseline that does not know the setting.
		command.Env = append(os.Environ(), "FAIRLEAD_ALLOW_UNSYNCED=1")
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
