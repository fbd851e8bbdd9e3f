package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) workersCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "workers",
		Short: "List this agent's worker processes and their running jobs",
		Long: `List the worker processes that are connected to this agent, with up to 100 running jobs each.
That includes cancelled jobs whose handlers have not stopped. A worker's counts start when it
connects. Workers of other agents are not listed.`,
		Example: `  fairlead workers
  fairlead workers -o json`,
		Args: cobra.NoArgs,
	}
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, _ []string) (*api.WorkerList, error) {
		return c.Workers(ctx)
	}, printWorkers)
	return command
}

// prefetchObstacles explains why a worker that asks is not invited to prefetch.
var prefetchObstacles = map[api.Prefetch]string{
	api.NoPrefetchOrdering:    "one of its queues has ordered_keys or a single active consumer",
	api.NoPrefetchInFlight:    "one of its queues, or a plan, limits the running jobs",
	api.NoPrefetchRate:        "one of its queues, or a plan, has a rate or a budget",
	api.NoPrefetchAttempts:    "one of its queues allows fewer than three attempts",
	api.NoPrefetchConcurrency: "its capsule has a fixed concurrency",
	api.NoPrefetchIsolation:   "a job that may have crashed a worker must run in isolation",
	api.NoPrefetchStandby:     "its capsule is a standby, or is failing its jobs",
	api.NoPrefetchDraining:    "the agent is draining",
	api.NoPrefetchFewHandlers: "it has fewer than four handlers, and a queue keeps slots for quiet tenants",
	api.NoPrefetchBacklog:     "it has not met a backlog of short jobs",
}

func printWorkers(w io.Writer, list *api.WorkerList) {
	if len(list.Workers) == 0 {
		fmt.Fprintln(w, "no worker is connected to this agent")
		return
	}
	t := newTable(w, "HOST", "PID", "SLOTS", "RUNNING", "ACKS", "FAILURES", "CONNECTED")
	for _, p := range list.Workers {
		if p.NoSession {
			t.row("(no session)", "-", "-", p.Running, "-", "-", "-")
			continue
		}
		t.row(cmp.Or(p.Host, "-"), numberOrDash(p.PID), numberOrDash(p.Slots), p.Running, p.Acks, p.Failures, formatSeconds(p.ConnectedSeconds))
	}
	t.flush()
	for _, p := range list.Workers {
		if why := prefetchObstacles[p.Prefetch]; why != "" {
			fmt.Fprintf(w, "the worker with the PID %s prefetches nothing, because %s\n", numberOrDash(p.PID), why)
		}
	}
	if slices.ContainsFunc(list.Workers, func(p api.Worker) bool { return p.Running > 0 }) {
		fmt.Fprintln(w)
		printWorkerJobs(w, list.Workers)
	}
}

func printWorkerJobs(w io.Writer, workers []api.Worker) {
	t, omitted := newTable(w, "HOST", "PID", "QUEUE", "SEQ", "TENANT", "ID", "KIND", "TIME", "STATE"), 0
	for _, p := range workers {
		omitted += p.Running - len(p.Jobs)
		for _, j := range p.Jobs {
			t.row(cmp.Or(p.Host, "-"), numberOrDash(p.PID), j.Queue, j.Seq, keyName(j.Key), cmp.Or(j.ID, "-"), cmp.Or(j.Kind, "-"),
				formatSeconds(j.RunningSeconds), cmp.Or(j.Revoked, "running"))
		}
	}
	t.flush()
	if omitted > 0 {
		fmt.Fprintf(w, "newer jobs that are not shown: %d\n", omitted)
	}
}

func numberOrDash(n int) string {
	if n == 0 {
		return "-"
	}
	return strconv.Itoa(n)
}
