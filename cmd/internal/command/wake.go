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

func (a *app) wakeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "wake QUEUE [SEQ]",
		Short: "End the backoff or snooze of jobs, so that they run now",
		Long: `End the backoff or snooze of one job, of a tenant's jobs, or of all jobs in a queue. Each job keeps
its sequence number, attempts and steps, and still obeys all limits and pauses. It is safe to repeat
the command.

Retries that Celery or Active Job has scheduled are woken too. Other delayed jobs are not woken, and
neither are jobs that sleep between steps. To end the snooze of a whole tenant or queue, use
"fairlead resume".`,
		Example: `  fairlead wake orders 17
  fairlead wake orders --id order-17 --key acme
  fairlead wake orders --key acme        # all jobs of this tenant
  fairlead wake orders --all`,
		Args: cobra.RangeArgs(1, 2),
	}
	socket, output, key := a.addAdminFlag(command), addOutputFlag(command, "table", "json"), addKeyFlag(command)
	var r api.WakeRequest
	command.Flags().StringVar(&r.ID, "id", "", "the job's id; it needs --key if several tenants have it")
	command.Flags().BoolVar(&r.All, "all", false, "all jobs of the queue")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) (err error) {
		r.Key = key()
		switch bySeq, byName := len(args) == 2, r.ID != "" || r.Key != nil; {
		case r.ID == "" && command.Flags().Changed("id"):
			return usagef("--id is empty: give the job's id, or leave the flag out")
		case bySeq && byName, r.All == (bySeq || byName):
			return usagef("say which jobs to wake: give one of SEQ, --id, --key or --all. Only --id and --key can be combined")
		case bySeq:
			if r.Seq, err = parse.Sequence(args[1]); err != nil || r.Seq == 0 {
				return usagef("%s is not a sequence number: to select a job by its id, use --id", quote(args[1]))
			}
		}
		if r.Key, err = tenantOfJob(ctx, c, args[0], r.ID, r.Key); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		defer cancel()
		woken, err := c.Wake(ctx, args[0], r)
		if err != nil {
			return err
		}
		return printResult(a, output, woken, printWoken)
	})
	return command
}

func printWoken(w io.Writer, got *api.Woken) {
	fmt.Fprintf(w, "woke %s\n", countOf(got.Woken, "job"))
	if got.Note != "" {
		fmt.Fprintf(w, "note: %s\n", printable(got.Note))
	}
}
