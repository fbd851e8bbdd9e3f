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

func (a *app) cancelCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cancel QUEUE",
		Short: "Cancel jobs by id, sequence number, tenant or kind, even if they are running",
		Long: `Cancel a job by its id or its sequence number, or cancel all jobs of a tenant or a kind. Different
tenants can use the same id. If you pass --id without --key, and several tenants have an unfinished
job with that id, the command names them and cancels nothing.

Waiting and delayed jobs are removed. If a job is running, its handler is told to stop, and the
handler's result is ignored. Cancelling cannot be undone, but you can publish a new job with the
same id. On a terminal, the command asks before it cancels all jobs of a tenant or a kind.`,
		Example: `  fairlead cancel orders --id order-17 --key acme
  fairlead cancel orders --id order-17 --key ''    # a job without a tenant
  fairlead cancel orders --key acme                # all jobs of this tenant
  fairlead cancel orders --kind send-invoice       # add --key for one tenant's jobs`,
		Args: cobra.ExactArgs(1),
	}
	socket, output, key := a.addAdminFlag(command), addOutputFlag(command, "table", "json"), addKeyFlag(command)
	var r api.CancelRequest
	command.Flags().StringVar(&r.ID, "id", "", "the job's id; it needs --key if several tenants have it")
	command.Flags().Var(uint64Flag{&r.Seq, parse.Sequence}, "seq", "the job's sequence number, as printed by publish, pull and peek")
	kind := addKindFilter(command)
	yes := addYesFlag(command)
	command.MarkFlagsOneRequired("id", "seq", "key", "kind")
	command.MarkFlagsMutuallyExclusive("kind", "id")
	command.MarkFlagsMutuallyExclusive("kind", "seq")
	command.MarkFlagsMutuallyExclusive("id", "seq")
	command.MarkFlagsMutuallyExclusive("key", "seq")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) (err error) {
		ctx = a.withDelivery(ctx)
		if command.Flags().Changed("id") && r.ID == "" {
			return usagef("--id is empty: give the job's id, or leave the flag out to cancel all jobs of the tenant")
		}
		if r.Kind, err = kind(); err != nil {
			return err
		}
		if r.Key, err = tenantOfJob(ctx, c, args[0], r.ID, key()); err != nil {
			return err
		}
		if r.ID == "" && r.Seq == 0 && !*yes && a.canAsk() {
			question := fmt.Sprintf("Cancel all waiting, delayed and running jobs of %s?", describeSelection(args[0], r.Key, r.Kind))
			if !confirm(a.stdin, a.stderr, question) {
				return errNotConfirmed
			}
		}
		sum, err := a.cancelAll(ctx, c, args[0], r)
		if err != nil {
			return err
		}
		return printResult(a, output, sum, func(w io.Writer, got api.Cancelled) {
			fmt.Fprintf(w, "cancelled %s and %d running\n", countOf(got.Waiting, "waiting job"), got.Running)
			if r.ID != "" && key() == nil && r.Key != nil {
				fmt.Fprintf(w, "searched every tenant, and found the id only in %s\n", printable(keyName(*r.Key)))
			}
		})
	})
	return command
}

// cancelAll cancels the jobs that r selects, and returns the totals. It cancels the jobs of a tenant or kind in batches,
// and a job id or sequence in a single request.
func (a *app) cancelAll(ctx context.Context, c *client.Client, queue string, r api.CancelRequest) (sum api.Cancelled, err error) {
	if r.ID == "" && r.Seq == 0 {
		r.Max = batchSizeFor(r.Kind)
	}
	bar := a.newProgressBar(-1, "cancelling")
	defer func() { _ = bar.Finish() }()
	for {
		callCtx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		got, err := c.Cancel(callCtx, queue, r)
		cancel()
		if err != nil {
			if n := sum.Waiting + sum.Running; n > 0 {
				err = fmt.Errorf("%w; %s cancelled before the error", err, countOf(n, "job"))
			}
			return sum, err
		}
		sum.Waiting += got.Waiting
		sum.Running += got.Running
		if !got.More {
			return sum, nil
		}
		_ = bar.Add(got.Waiting + got.Running)
		r.Until = got.Until
	}
}
