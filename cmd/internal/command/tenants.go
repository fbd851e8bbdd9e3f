package command

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) tenantCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "tenant QUEUE KEY",
		Short: "Show a tenant's plan, jobs and limits, and why its jobs are waiting",
		Long: `Show a tenant's plan and weight, and where each was set. The output also shows how many jobs the
tenant has, and how much is left of the tenant's rate limit and cost limit. If the tenant's jobs
cannot start, the output lists every reason, such as a pause or a limit.

With fair_share.storage, the output shows how much of the queue's storage the tenant uses.`,
		Example: `  fairlead tenant orders acme
  fairlead tenant orders ''             # the jobs without a tenant`,
		Args: cobra.ExactArgs(2),
	}
	socket := a.addAdminFlag(command)
	command.ValidArgsFunction = completeQueue(socket)
	setQuery(a, command, socket, func(ctx context.Context, c *client.Client, args []string) (*api.Tenant, error) {
		return c.Tenant(ctx, args[0], args[1])
	}, printTenant)
	return command
}

func printTenant(w io.Writer, t *api.Tenant) {
	line := func(name, format string, values ...any) {
		fmt.Fprintf(w, "%-11s %s\n", name, printable(fmt.Sprintf(format, values...)))
	}
	line("queue", "%s", t.Queue)
	line("tenant", "%s", keyName(t.Key))
	if t.Pause != nil {
		line("paused", "yes%s", formatSetBy(*t.Pause))
	}
	if t.Plan != "" {
		line("plan", "%s, %s", t.Plan, planSource(&api.KeyPlan{From: t.PlanFrom}))
	}
	line("weight", "%v, %s", t.Weight, weightSource(&api.KeyWeight{From: t.From, Plan: t.Plan}))
	line("jobs", "%d waiting, %d running, %d retrying, %d delayed, %d dead%s",
		t.Waiting, t.InFlight, t.Retrying-t.PausedJobs, t.Delayed, t.Dead, countIfAny(t.PausedJobs, "paused"))
	if t.InFlightLimit > 0 {
		line("in_flight", "%d of %d in use", t.InFlight, t.InFlightLimit)
	}
	for _, b := range t.Budgets {
		line(b.Name, "%d per %s: %s", b.Limit, b.Per, budgetState(b))
	}
	for _, h := range t.Storage {
		line("storage", "%s: %s", h.Store, holdingState(h))
	}
	for _, h := range t.HeldBack {
		line("held back", "%s: %s", h.Because, h.Says)
	}
}

// holdingState describes how much of a store a tenant holds, and how full the store is.
func holdingState(h api.Holding) string {
	state := fmt.Sprintf("holds %d", h.Held.Count)
	if h.Held.Bytes > 0 {
		state += " (about " + formatSize(uint64(h.Held.Bytes)) + ")"
	}
	if h.AtShare {
		state += ", at its share"
	}
	var used []string
	if h.Limit.Count > 0 {
		used = append(used, fmt.Sprintf("%d of %d", h.Used.Count, h.Limit.Count))
	}
	if h.Limit.Bytes > 0 {
		used = append(used, formatSize(uint64(h.Used.Bytes))+" of "+formatSize(uint64(h.Limit.Bytes)))
	}
	if len(used) == 0 {
		return state + "; the store has no limit"
	}
	return state + "; all tenants hold " + strings.Join(used, " and ")
}

// budgetState describes how much of a tenant's rate or cost budget is left, and when the budget will be full again.
func budgetState(b api.Budget) string {
	state := fmt.Sprintf("%d of %d left", b.Left, b.Most)
	if b.Name == api.HeldByRate {
		state = fmt.Sprintf("%d left of a burst of %d", b.Left, b.Most)
	}
	if b.Left < 0 {
		state = fmt.Sprintf("overdrawn by %d", -b.Left)
	}
	if !b.FullAt.IsZero() {
		state += ", full again at " + b.FullAt.UTC().Format(time.RFC3339)
	}
	return state
}

func (a *app) planCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "plan (QUEUE | --all-queues) KEY [PLAN]",
		Short: "Show or set a tenant's plan, which is a named set of limits",
		Long: `Show a tenant's plan, or assign one of the queue's plans to the tenant. A plan, such as "free" or
"premium", sets a tenant's limits and its share of the workers.

Fairlead first looks for a plan that you assigned with this command. If there is none, Fairlead uses
the tenant's plan from the configuration file. Next comes the last plan that you passed to "publish
--plan" for this tenant. A tenant with none of these gets the plan named "default", if the queue
defines one.

A plan that you assign takes effect even for jobs that are already waiting. The assignment survives
restarts, and stays until you remove it with --unset.

With --all-queues, leave out QUEUE. The command then assigns the plan in every queue that defines
it, and removes the tenant's assignment from the other queues. If it fails, run it again.`,
		Example: `  fairlead plan orders acme             # show the plan and its source
  fairlead plan orders acme premium
  fairlead plan orders acme --unset
  fairlead plan --all-queues acme premium
  fairlead plan --all-queues acme --unset`,
	}
	socket := a.addAdminFlag(command)
	unset := command.Flags().Bool("unset", false, "remove the assignment")
	allQueues := command.Flags().Bool("all-queues", false, "change the plan in all of the agent's queues; give no QUEUE")
	command.Args = func(command *cobra.Command, args []string) error {
		switch {
		case !*allQueues:
			return cobra.RangeArgs(2, 3)(command, args)
		case *unset && len(args) == 1, !*unset && len(args) == 2:
			return nil
		}
		return usagef("with --all-queues, give a KEY and either a PLAN or --unset, but no QUEUE")
	}
	command.ValidArgsFunction = func(command *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if *allQueues {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completeQueue(socket)(command, args, prefix)
	}
	setQuery(a, command, socket, func(ctx context.Context, c *client.Client, args []string) (any, error) {
		switch {
		case *allQueues && *unset:
			return c.UnsetPlanInAllQueues(ctx, args[0])
		case *allQueues:
			return c.SetPlanInAllQueues(ctx, args[0], args[1])
		case *unset && len(args) == 3:
			return nil, usagef("give a PLAN or --unset, not both")
		case *unset:
			return c.UnsetPlan(ctx, args[0], args[1])
		case len(args) == 2:
			return c.Plan(ctx, args[0], args[1])
		}
		return c.SetPlan(ctx, args[0], args[1], args[2])
	}, func(w io.Writer, result any) {
		switch p := result.(type) {
		case *api.KeyPlan:
			printPlan(w, p)
		case *api.KeyPlans:
			printPlanInAllQueues(w, p)
		}
	})
	return command
}

func printPlan(w io.Writer, p *api.KeyPlan) {
	if p.Plan == "" {
		fmt.Fprintf(w, "%s has no plan\n", describeTarget(p.Queue, &p.Key))
		return
	}
	fmt.Fprintf(w, "%s has plan %s, %s\n", describeTarget(p.Queue, &p.Key), printable(p.Plan), planSource(p))
}

func printPlanInAllQueues(w io.Writer, p *api.KeyPlans) {
	tenant, queues := printable(keyName(p.Key)), printable(strings.Join(p.Queues, ", "))
	switch {
	case p.Plan != "":
		fmt.Fprintf(w, "tenant %s has plan %s in these queues: %s\n", tenant, printable(p.Plan), queues)
	case len(p.Queues) > 0:
		fmt.Fprintf(w, "tenant %s no longer has an assigned plan in these queues: %s\n", tenant, queues)
	default:
		fmt.Fprintf(w, "tenant %s has no assigned plan in any queue\n", tenant)
	}
	if len(p.RemovedFrom) > 0 {
		fmt.Fprintf(w, "its older assignment was removed from the queues without that plan: %s\n", printable(strings.Join(p.RemovedFrom, ", ")))
	}
}

func planSource(p *api.KeyPlan) string {
	switch p.From {
	case api.PlanOverride:
		return "set by an operator" + formatSetBy(p.Said)
	case api.PlanConfig:
		return "from the queue's configuration"
	case api.PlanMessages:
		return "from its latest publish"
	}
	return "because no other plan is assigned"
}

func (a *app) eraseCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "erase QUEUE KEY",
		Short: "Delete all of a tenant's data from a queue",
		Long: `Cancel all of a tenant's jobs, including delayed and running ones. The command also deletes the
tenant's schedules, dead letters, stored steps and job history. If you assigned a plan or a weight
to the tenant, or paused the tenant, those settings are removed too.

Erasing cannot be undone. Some of the tenant's data can remain in NATS for a while. The command
prints the time when all of that data will be gone.

Stop publishing for the tenant first. If the command fails or is interrupted, run it again.`,
		Example: `  fairlead erase orders acme
  fairlead erase orders acme --yes`,
		Args: cobra.ExactArgs(2),
	}
	socket, output := a.addAdminFlag(command), addOutputFlag(command, "table", "json")
	yes := command.Flags().Bool("yes", false, "do not ask for confirmation; required if stdin or stderr is not a terminal")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		if !*yes {
			if err := a.confirmErase(ctx, c, args[0], args[1]); err != nil {
				return err
			}
		}
		erased, err := c.Erase(ctx, args[0], args[1]) // no timeout: the time depends on the tenant's size
		if err != nil {
			return err
		}
		return printResult(a, output, erased, func(w io.Writer, e *api.Erased) {
			fmt.Fprintf(w, "%s is erased: %d waiting, %d running, %d dead\n", describeTarget(e.Queue, &e.Key), e.Waiting, e.Running, e.Dead)
			if e.Schedules > 0 {
				fmt.Fprintf(w, "schedules deleted: %d\n", e.Schedules)
			}
			if e.Steps > 0 {
				fmt.Fprintf(w, "steps deleted: %d\n", e.Steps)
			}
			fmt.Fprintf(w, "its data will be gone from NATS by %s\n", e.GoneBy.UTC().Format(time.RFC3339))
			if e.PayloadsRemain {
				fmt.Fprintln(w, "the payloads of its done jobs are hidden now, but their bytes stay in the history until its max_age has passed, and in backups")
			}
			if e.NotOverwritten {
				fmt.Fprintln(w, "some jobs were deleted but not overwritten: their data can remain in the NATS server's files until the streams are rebuilt")
			}
		})
	})
	return command
}

// confirmErase shows how many jobs the tenant has, and asks the user to confirm the erasure. It returns an error if the
// user declines or cannot be asked.
func (a *app) confirmErase(ctx context.Context, c *client.Client, queue, key string) error {
	if !a.canAsk() {
		return usagef("erasing cannot be undone, and stdin or stderr is not a terminal: confirm with --yes")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
	defer cancel()
	t, err := c.Tenant(ctx, queue, key)
	if err != nil {
		return err
	}
	jobs := countOf(int(t.Waiting+t.InFlight+t.Retrying+t.Delayed), "unfinished job")
	question := fmt.Sprintf("Permanently erase %s, with %s, %s and its history?", describeTarget(queue, &key), jobs, countOf(int(t.Dead), "dead letter"))
	if !confirm(a.stdin, a.stderr, question) {
		return errNotConfirmed
	}
	return nil
}
