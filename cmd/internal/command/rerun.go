package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// reruns is the JSON output of "fairlead rerun".
type reruns struct {
	Jobs   []api.Rerun   `json:"jobs"`
	Failed []failedRerun `json:"failed"`
}

type failedRerun struct {
	Seq   uint64     `json:"seq"`
	Error *api.Error `json:"error"`
}

func (a *app) rerunCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rerun QUEUE SEQ... | --id ID",
		Short: "Run a job that is done once more",
		Long: `Publish a copy of each given job. The job must be done, and the queue's history must have its
payload, which needs the setting history.max_payload. For a dead letter, use "fairlead dead retry".

The copy has the same tenant, id, kind, level, lock, timeout, cost, headers and payload. It starts
without steps or attempts, and obeys all limits and pauses. Each call makes another copy. With --id,
the newest ended job with that id is copied.

The copy of a Celery task continues its chain, and replaces the results of the task, its chain and
its callbacks. If a job is refused, the others are still copied, and the exit code is 1.`,
		Example: `  fairlead rerun exports 1796000000000017
  fairlead rerun exports --id export-17 --key acme
  fairlead jobs exports --state done --since 2h -o json | jq '.jobs[].seq' | xargs fairlead rerun exports`,
		Args: cobra.MinimumNArgs(1),
	}
	socket, output, key := a.addAdminFlag(command), addOutputFlag(command, "table", "json"), addKeyFlag(command)
	id := command.Flags().String("id", "", "the job's id")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		refs, err := parseJobRefs(args[1:], *id, key())
		if err != nil {
			return err
		}
		done, err := a.rerunEach(ctx, c, args[0], refs)
		if len(done.Jobs)+len(done.Failed) == 0 {
			return err
		}
		return errors.Join(err, printResult(a, output, done, func(w io.Writer, done *reruns) {
			for _, job := range done.Jobs {
				fmt.Fprintf(w, "job %d runs again as job %d\n", job.Of, job.Seq)
			}
		}))
	})
	return command
}

// parseJobRefs is like parseJobRef, but accepts several sequence numbers. A repeated one counts once.
func parseJobRefs(args []string, id string, key *string) (refs []client.JobRef, _ error) {
	for i := range max(len(args), 1) {
		ref, err := parseJobRef(args[i:], id, key)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(refs, ref) {
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

// rerunEach copies the jobs in order. It goes on after a refusal that concerns only one job, and stops at any other error. The
// result is valid even with an error.
func (a *app) rerunEach(ctx context.Context, c *client.Client, queue string, refs []client.JobRef) (*reruns, error) {
	done := &reruns{Jobs: []api.Rerun{}, Failed: []failedRerun{}}
	for i, ref := range refs {
		callCtx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		job, err := c.Rerun(callCtx, queue, ref)
		cancel()
		switch refusal, ok := errors.AsType[*api.Error](err); {
		case err == nil:
			done.Jobs = append(done.Jobs, *job)
		case len(refs) == 1:
			return done, explainOlderAgent(err)
		case ok && (refusal.Code == api.CodeNotRerunnable || refusal.Code == api.CodeUnknownJob):
			done.Failed = append(done.Failed, failedRerun{ref.Seq, refusal})
			a.warnf("%s", printable(refusal.Message))
		default:
			return done, fmt.Errorf("stopped at job %d, with %d more not tried: %w", ref.Seq, len(refs)-i-1, explainOlderAgent(err))
		}
	}
	if len(done.Failed) > 0 {
		return done, fmt.Errorf("%d of %d jobs cannot run again", len(done.Failed), len(refs))
	}
	return done, nil
}
