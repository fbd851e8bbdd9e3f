package command

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

func (a *app) pauseCommand() *cobra.Command {
	var reason string
	pause := func(ctx context.Context, c *client.Client, r client.PauseRequest) (*api.Paused, error) {
		r.Reason = reason
		return c.PauseWith(ctx, r)
	}
	command := a.pauseOrResumeCommand(pause, &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Pause a queue, a tenant or a kind of job on all agents",
		Long: `Stop delivering the jobs of a queue, a tenant or a kind until you run "fairlead resume". The pause
reaches all agents within a second, and survives restarts. Jobs that are already running can finish,
and you can still publish new jobs. Workers keep taking jobs from other queues.

The pause stores your login name and --reason. "fairlead queues QUEUE" and the dashboard show them.`,
		Example: `  fairlead pause orders
  fairlead pause orders --key acme
  fairlead pause orders --key ''        # the jobs without a tenant
  fairlead pause orders --kind send-invoice --reason 'the mail provider is down'`,
	})
	command.Flags().StringVar(&reason, "reason", "", "why the jobs are paused, for other operators to read")
	return command
}

func (a *app) resumeCommand() *cobra.Command {
	resume := func(ctx context.Context, c *client.Client, r client.PauseRequest) (*api.Paused, error) {
		if r.Kind != "" {
			return c.ResumeKind(ctx, r.Queue, r.Kind)
		}
		return c.Resume(ctx, r.Queue, r.Key)
	}
	return a.pauseOrResumeCommand(resume, &cobra.Command{
		Use:   "resume QUEUE",
		Short: "Resume a paused queue, tenant or kind of job",
		Long: `Resume a paused queue. To resume a paused tenant or kind, pass --key or --kind. A paused tenant
or kind stays paused when you resume the whole queue.

Workers can also postpone all jobs of a queue or tenant for a while (see "fairlead snooze"). This
command ends such a delay early.`,
		Example: `  fairlead resume orders
  fairlead resume orders --key acme
  fairlead resume orders --kind send-invoice`,
	})
}

// pauseOrResumeCommand adds the flags and the body that "pause" and "resume" share to command, and returns it. call
// sends the request.
func (a *app) pauseOrResumeCommand(call func(context.Context, *client.Client, client.PauseRequest) (*api.Paused, error), command *cobra.Command) *cobra.Command {
	command.Args = cobra.ExactArgs(1)
	socket, key := a.addAdminFlag(command), addKeyFlag(command)
	kind := command.Flags().String("kind", "", "only the jobs of exactly this kind, for all tenants")
	command.ValidArgsFunction = completeQueue(socket)
	setQuery(a, command, socket, func(ctx context.Context, c *client.Client, args []string) (*api.Paused, error) {
		switch {
		case *kind == "" && command.Flags().Changed("kind"):
			return nil, usagef("--kind is empty: name a kind, or leave the flag out to select the whole queue")
		case *kind != "" && key() != nil:
			return nil, usagef("a kind is paused for all tenants: give --key or --kind, not both")
		}
		return call(ctx, c, client.PauseRequest{Queue: args[0], Key: key(), Kind: *kind})
	}, printPaused)
	return command
}

func printPaused(w io.Writer, p *api.Paused) {
	state := "is not paused"
	if p.Paused {
		state = "is paused"
	} else if p.Unsnoozed {
		state += ", and its snooze has ended"
	}
	if p.Kind != "" {
		fmt.Fprintf(w, "kind %s of ", printable(p.Kind))
	}
	fmt.Fprintf(w, "%s %s\n", describeTarget(p.Queue, p.Key), state)
	if p.Note != "" {
		fmt.Fprintf(w, "note: %s\n", printable(p.Note))
	}
}

// describeTarget returns "queue Q", or "tenant T of queue Q" if key is not nil, for use in a sentence.
func describeTarget(queue string, key *string) string {
	if key == nil {
		return "queue " + printable(queue)
	}
	return "tenant " + printable(keyName(*key)) + " of queue " + printable(queue)
}

func (a *app) weightCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "weight QUEUE KEY [WEIGHT]",
		Short: "Show or set a tenant's weight, which decides its share of the workers",
		Long: `Show a tenant's weight, or override it. When tenants compete for workers, a tenant with weight 3
gets three times the share of a tenant with weight 1. A weight must be above 0 and at most 1000,
with up to three decimals.

A weight can also come from the configuration file, the tenant's plan, or "publish --weight". A
weight that you set with this command overrides all of those. The new weight takes effect within a
second, even for jobs that are already waiting. The weight survives restarts, and stays until you
remove it with --unset.`,
		Example: `  fairlead weight orders acme           # show the weight and its source
  fairlead weight orders acme 3
  fairlead weight orders acme --unset
  fairlead weight orders '' 0.5         # the jobs without a tenant`,
		Args: cobra.RangeArgs(2, 3),
	}
	socket := a.addAdminFlag(command)
	unset := command.Flags().Bool("unset", false, "remove the override")
	command.ValidArgsFunction = completeQueue(socket)
	setQuery(a, command, socket, func(ctx context.Context, c *client.Client, args []string) (*api.KeyWeight, error) {
		switch {
		case *unset && len(args) == 3:
			return nil, usagef("give a WEIGHT or --unset, not both")
		case *unset:
			return c.UnsetWeight(ctx, args[0], args[1])
		case len(args) == 2:
			return c.Weight(ctx, args[0], args[1])
		}
		weight, err := parse.Float(args[2])
		if parse.Cause(err) != "" {
			return nil, usagef("WEIGHT %s: %w", quote(args[2]), err)
		}
		if err != nil || !(weight > 0 && weight <= 1000) {
			return nil, usagef("WEIGHT %s must be a number above 0 and at most 1000, such as 2.5", quote(args[2]))
		}
		return c.SetWeight(ctx, args[0], args[1], weight)
	}, func(w io.Writer, k *api.KeyWeight) {
		fmt.Fprintf(w, "%s has weight %v, %s\n", describeTarget(k.Queue, &k.Key), k.Weight, weightSource(k))
	})
	return command
}

// weightSource returns a phrase that explains where a tenant's weight was set, such as "set by an operator".
func weightSource(w *api.KeyWeight) string {
	switch w.From {
	case api.WeightOverride:
		return "set by an operator" + formatSetBy(w.Said)
	case api.WeightConfig:
		return "from the queue's configuration"
	case api.WeightPlan:
		return "from its plan, " + printable(w.Plan)
	}
	return "unless its jobs set another"
}
