package command

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// indexTimeout is the timeout for requests that can be slow because the queue's leader must first index a large
// backlog.
const indexTimeout = 3 * time.Minute

func (a *app) jobCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "job QUEUE SEQ | --id ID",
		Short: "Show what happened to a job, or why it is still waiting",
		Long: `Show a job's state, attempts, errors, steps, progress and output. Select the job by its sequence
number (SEQ) or by its id. The exit code is 1 if the job is not found.

For a waiting job, the command estimates its place among the jobs of all tenants, and when it will
start. Both estimates can rise. There is no estimate while a pause, a lock or crash isolation holds
the job back, or while no worker is pulling from the queue. The command then shows the reason.

To look up jobs that have ended, turn on the queue's "history" setting. Dead letters can be looked
up without that setting.

Different tenants can use the same id. If you pass --id without --key, the command shows the jobs
with that id from all tenants, newest first.

With -o json, a lookup by SEQ prints a single JSON object. A lookup by --id can match several jobs,
so it prints a list: {"jobs": […]}.`,
		Example: `  fairlead job orders --id order-17 --key acme
  fairlead job orders 1796000000000017 --wait -o json | jq .output`,
		Args: cobra.RangeArgs(1, 2),
	}
	socket, output, key := a.addSocketFlag(command), addOutputFlag(command, "table", "json"), addKeyFlag(command)
	id := command.Flags().String("id", "", "the job's id")
	wait := command.Flags().Bool("wait", false, "wait until the job has ended")
	payload := command.Flags().Bool("payload", false, "also show the payload, the headers and the values of the steps, if the job is unfinished or dead, or if the history keeps its payload")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		ref, err := parseJobRef(args[1:], *id, key())
		if err != nil {
			return err
		}
		ref.AnyTenant = ref.ID != "" && ref.Key == nil
		list, err := findJobs(a.withDelivery(ctx), c, args[0], ref, jobLookup{wait: *wait, payload: *payload})
		if err != nil {
			return err
		}
		if ref.ID == "" {
			return printResult(a, output, &list.Jobs[0], printJob)
		}
		return printResult(a, output, list, printJobDetails)
	})
	return command
}

// parseJobRef builds a job reference from either a sequence number in args or the --id and --key flags. It returns a
// usage error if both or neither are given.
func parseJobRef(args []string, id string, key *string) (client.JobRef, error) {
	ref := client.JobRef{ID: id, Key: key}
	if (len(args) == 0) == (id == "") || len(args) > 0 && key != nil {
		return ref, usagef("select the job either by SEQ, or by --id with --key")
	}
	if id == "" {
		var err error
		if ref.Seq, err = parse.Sequence(args[0]); err != nil || ref.Seq == 0 {
			return ref, usagef(`%s is not a sequence number: use the number that "fairlead publish" printed, or use --id`, quote(args[0]))
		}
	}
	return ref, nil
}

// jobLookup holds the options of "fairlead job".
type jobLookup struct {
	wait    bool // first wait for the job to end
	payload bool // include the payload and the values of the steps
}

// find returns the job that ref selects. For an id, that is the newest job.
func (l jobLookup) find(ctx context.Context, c *client.Client, queue string, ref client.JobRef) (*api.Job, error) {
	switch {
	case !l.wait && l.payload:
		return c.JobWithPayload(ctx, queue, ref)
	case !l.wait:
		return c.Job(ctx, queue, ref)
	}
	job, err := c.Wait(ctx, queue, ref)
	if err != nil || !l.payload {
		return job, err
	}
	// A wait returns no payload. An ended job still has one only as a dead letter, or in the history.
	full, err := c.JobWithPayload(ctx, queue, ref)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeUnknownJob || err == nil && full.Seq != job.Seq {
		job.PayloadNote = "the job has ended, and is not in the queue's history"
		return job, nil
	}
	return full, err
}

// findJobs returns the jobs that ref selects, or an error if there are none. An id can match several jobs.
func findJobs(ctx context.Context, c *client.Client, queue string, ref client.JobRef, l jobLookup) (*api.JobList, error) {
	if !l.wait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		defer cancel()
	}
	job, err := l.find(ctx, c, queue, ref)
	if err != nil {
		return nil, err
	}
	if ref.ID != "" {
		list, err := c.Jobs(ctx, queue, api.JobQuery{ID: ref.ID, Key: ref.Key, Payload: l.payload})
		// If the queue keeps no history, the list lacks an ended job. Then only the result of Wait shows how the job
		// ended.
		if err != nil || len(list.Jobs) > 0 && !list.Jobs[0].EnqueuedAt.Before(job.EnqueuedAt) {
			return list, err
		}
	}
	return &api.JobList{Jobs: []api.Job{*job}}, nil
}

// formatTime formats t in UTC with millisecond precision. It returns "" for the zero time.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

func formatSeq(j *api.Job) string {
	if j.Seq == 0 {
		return "-"
	}
	return strconv.FormatUint(j.Seq, 10)
}

// formatAhead formats the number of jobs that wait ahead of j. It returns "" if the agent did not report a number.
func formatAhead(j *api.Job) string {
	switch {
	case j.Ahead == nil:
		return ""
	case *j.Ahead >= api.MaxJobsAhead:
		return strconv.Itoa(*j.Ahead) + " or more"
	default:
		return strconv.Itoa(*j.Ahead)
	}
}

// firstLine returns the first line of text. For a job's error, this omits the stack trace.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
