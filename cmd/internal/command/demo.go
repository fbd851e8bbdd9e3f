package command

import (
	"context"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/cmd/internal/demo"
	"github.com/fairlead/fairlead/config"
)

func (a *app) demoCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "demo",
		Short: "Run a short demonstration of priorities and fair shares",
		Long: `Start a temporary agent, publish jobs for several tenants, and process them with a small worker.
Then print the order in which the jobs ran, and each tenant's share of the jobs.

With --weights, two tenants compete for the worker at the same priority. For example, with --weights
3:1, the first tenant should run three jobs for every job of the second tenant. The command checks
that this ratio holds throughout the run. If the check fails, the exit code is 1.

With --time, one tenant has slow jobs and another tenant has quick jobs. The demo runs twice. In the
first run, the tenants take turns to start jobs. The second run gives each tenant an equal amount of
worker time.`,
		Example: `  fairlead demo
  fairlead demo --time
  fairlead demo --weights 3:1
  fairlead demo --weights 3:1 --pull 64 --messages 200`,
		Args: cobra.NoArgs,
	}
	weights := command.Flags().String("weights", "", "the weights of two competing tenants, such as 3:1")
	pull := addNumberFlag(command, "pull", 8, 1000, "with --weights: how many jobs the worker pulls at a time")
	messages := addNumberFlag(command, "messages", 48, 100_000, "with --weights: the total number of jobs")
	byTime := command.Flags().Bool("time", false, "compare two kinds of fairness: equal numbers of jobs, and equal worker time")
	command.MarkFlagsMutuallyExclusive("time", "weights")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *weights == "" {
			if command.Flags().Changed("pull") || command.Flags().Changed("messages") {
				return usagef("--pull and --messages need --weights")
			}
			if *byTime {
				return a.runDemo(command.Context(), demoTime)
			}
			return a.runDemo(command.Context(), demo.Tour)
		}
		ratio, err := demo.ParseRatio(*weights)
		if err != nil {
			return usageError(err)
		}
		return a.runDemo(command.Context(), func(ctx context.Context, s *demo.Stage) error {
			return demo.Weights(ctx, s, ratio, *pull, *messages)
		})
	}
	return command
}

// timedQueue is the name of the demo queue that shares worker time equally between tenants. Its capsule has the same
// name.
const timedQueue = "timed"

// demoTime runs the --time demo, which compares the default queue of byTurns with timedQueue.
func demoTime(ctx context.Context, byTurns *demo.Stage) error {
	byTime := *byTurns
	byTime.Queue, byTime.Capsule = timedQueue, timedQueue
	return demo.Time(ctx, byTurns, &byTime)
}

// runDemo starts a temporary agent in this process, and calls show with a stage that is connected to that agent.
func (a *app) runDemo(ctx context.Context, show func(context.Context, *demo.Stage) error) error {
	return a.withTempDir(ctx, func(ctx context.Context, dir string) error {
		cfg := config.Dev(dir)
		queue, capsule := cfg.Queues[0], cfg.Capsules[0]
		queue.Name, queue.FairShare.By = timedQueue, config.ShareByTime
		capsule.Name, capsule.Queues = timedQueue, []string{timedQueue}
		cfg.Queues, cfg.Capsules = append(cfg.Queues, queue), append(cfg.Capsules, capsule)
		stop, err := a.startInProcessAgent(ctx, cfg)
		if err != nil {
			return err
		}
		defer stop()
		c := client.New(cfg.Listen.Socket)
		defer c.Close()
		return show(ctx, &demo.Stage{Client: c, Queue: "default", Capsule: "default", Out: a.stdout, Colour: a.useColour(a.stdout)})
	})
}

// withTempDir creates a temporary folder, calls body with it, and removes it afterwards. A stop signal cancels body's
// context, so that body can stop its agents before the folder is removed. SIGPIPE is ignored for the same reason: a
// closed stdout causes a write error and does not kill the process.
func (a *app) withTempDir(ctx context.Context, body func(ctx context.Context, dir string) error) error {
	dir, remove, err := a.makeTempDir()
	if err != nil {
		return err
	}
	defer remove()
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := a.untilSignal(ctx)
	defer stop()
	err = body(ctx, dir)
	if cause := context.Cause(ctx); err != nil && cause != nil {
		return cause // the cancellation caused the error, so report its cause
	}
	return err
}

// startInProcessAgent starts an agent in this process, and returns a function that stops it. The agent logs only
// errors.
func (a *app) startInProcessAgent(ctx context.Context, cfg *config.Config) (stop func(), err error) {
	log := a.logger(config.Log{Level: "error", Format: "text"})
	running := a.agents.new(cfg, agent.Options{Logger: log, Version: thisBuild().Version})
	if err := running.Start(ctx); err != nil {
		return nil, err
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		if err := running.Stop(ctx); err != nil {
			log.Error("the agent did not stop cleanly", "error", err)
		}
	}, nil
}
