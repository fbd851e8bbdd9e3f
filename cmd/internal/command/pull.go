package command

import (
	"context"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) pullCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "pull CAPSULE",
		Short: "Pull jobs and print them as NDJSON",
		Long: `Pull jobs from CAPSULE, and print each job as a line of JSON. A capsule is a named list of queues.
Use --max to pull more than one job.

With --ack, the jobs are acknowledged after they are printed. Without --ack, each job returns to the
queue when its lease expires. To acknowledge a job yourself, send the "token" field from the job's
JSON to the agent:

  curl --unix-socket SOCKET -X POST http://localhost/v1/messages/TOKEN/ack

If no job arrives within --wait, the command prints nothing and exits with 0.`,
		Example: `  fairlead pull default
  fairlead pull default --max 10 --wait 30s --ack | jq -r .data`,
		Args: cobra.ExactArgs(1),
	}
	r := client.PullRequest{}
	limit := addNumberFlag(command, "max", 1, math.MaxInt, "maximum number of jobs")
	addDurationFlag(command, &r.Wait, "wait", 0, "how long to wait for the first job, at most 5m")
	addDurationFlag(command, &r.Lease, "lease", 0, "how long you have to acknowledge or fail each job (default: the capsule's lease setting)")
	ack := command.Flags().Bool("ack", false, "acknowledge the jobs after printing them")
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		r.Capsule, r.Max = args[0], *limit
		return a.pull(ctx, c, r, *ack)
	})
	return command
}

// pull takes jobs from the agent, and prints each as a line of JSON. If ack is true, it acknowledges the jobs that it
// printed. Jobs that could not be printed are always nacked.
func (a *app) pull(ctx context.Context, c *client.Client, r client.PullRequest, ack bool) error {
	got, err := c.Pull(ctx, r)
	if err != nil {
		return err
	}
	var settle []api.Settlement
	var failed error
	for i := range got.Deliveries {
		d := &got.Deliveries[i]
		token := d.Token
		setTextPayload(d)
		if failed == nil {
			failed = writeJSONLine(a.stdout, d)
		}
		s := api.Settlement{Token: token, Result: api.Ack}
		if failed != nil {
			s = api.Settlement{Token: token, Result: api.Nack, Delay: "0s", Reason: "fairlead pull could not print it"}
		}
		if ack || failed != nil {
			settle = append(settle, s)
		}
	}
	results, err := c.Settle(ctx, settle)
	if failed != nil {
		return fmt.Errorf("the jobs cannot be written to stdout: %w", failed)
	}
	if err != nil {
		return fmt.Errorf("the jobs were printed, but not all of them were acknowledged: %w", err)
	}
	for i, result := range results {
		if result.Status != api.StatusOK {
			a.warnf("seq %d was printed, but not acknowledged: %s", got.Deliveries[i].Seq, result.Status)
			failed = errReported
		}
	}
	return failed
}

// setTextPayload moves d's payload into the Data field if it is valid UTF-8, so that it is printed as text instead of
// base64.
func setTextPayload(d *api.Delivery) {
	payload := d.Payload()
	if utf8.Valid(payload) {
		text := string(payload)
		d.Data, d.DataBase64 = &text, nil
	}
}
