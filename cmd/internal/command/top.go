package command

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/cmd/internal/top"
)

func (a *app) topCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "top",
		Short: "Watch queues, tenants and capsules live",
		Long: `Show a live view of an agent's queues, priority levels, tenants, capsules and leases. A capsule is a
named list of queues that workers take jobs from. You can also see the other agents, and whether
each tenant is getting its fair share of the workers. The last line of the screen lists the keyboard
shortcuts. If the agent restarts, the view reconnects.

With --once, the command prints all views once and exits. If stdout is not a terminal, --once is
implied.`,
		Example: `  fairlead top
  fairlead top --view tenants --filter acme
  fairlead top --once | head -20`,
		Args: cobra.NoArgs,
	}
	once := command.Flags().Bool("once", false, "print everything once and exit")
	view := addChoiceFlag(command, "view", "", top.Names()...)
	filter := command.Flags().String("filter", "", "show only rows that contain this text")
	interval := time.Second
	addDurationFlag(command, &interval, "interval", 100*time.Millisecond, "time between refreshes, 100ms to 1m; the agent updates its figures at most twice a second")
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, _ []string) error {
		if interval > time.Minute {
			return usagef("--interval must be from 100ms to 1m")
		}
		overview := func(ctx context.Context) (*api.Overview, error) {
			ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
			defer cancel()
			return c.Overview(ctx)
		}
		o, err := overview(ctx) // fail at once if there is no agent at the start
		if err != nil {
			return err
		}
		ctx, stop := a.untilSignal(ctx)
		defer stop()
		if !*once && isTerminal(a.stdout) {
			m := top.Model{View: slices.Index(top.Names(), view.value), Filter: *filter, Colour: a.useColour(a.stdout)}
			return top.Run(ctx, top.Terminal{In: a.stdin, Out: a.stdout, FetchOverview: overview, Interval: interval}, m)
		}
		until := time.Now()
		if command.Flags().Changed("interval") {
			until = until.Add(interval)
		}
		for at := o.At; err == nil && (!o.At.After(at) || time.Now().Before(until)); o, err = overview(ctx) { // rates need two samples
			time.Sleep(100 * time.Millisecond)
		}
		if err != nil {
			return err
		}
		return top.Print(a.stdout, *filter, o)
	})
	return command
}
