package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/parse"
)

// indexTimeout is the timeout for requests that can be slow because the queue's leader must first index a large
// backlog.
const indexTimeout = 3 * time.Minute

func (a *app) jobCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "job QUEUE SEQ | --id ID",
		Short: "Show what happened to a job, or why it is still waiting",
		Long: `Show a job's state, attempts, errors, progress and output. Select the job by its sequence number
(SEQ) or by its id. The exit code is 1 if the job is not found.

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
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		ref, err := parseJobRef(args[1:], *id, key())
		if err != nil {
			return err
		}
		list, err := findJobs(ctx, c, args[0], ref, *wait)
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

// findJobs returns the jobs that ref selects, or an error if there are none. An id can match several jobs. If wait is
// true, findJobs first waits for the job to end.
func findJobs(ctx context.Context, c *client.Client, queue string, ref client.JobRef, wait bool) (*api.JobList, error) {
	find := c.Wait
	if !wait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		defer cancel()
		find = c.Job
	}
	job, err := find(ctx, queue, ref)
	if err != nil {
		return nil, err
	}
	if ref.ID != "" {
		list, err := c.Jobs(ctx, queue, api.JobQuery{ID: ref.ID, Key: ref.Key})
		// If the queue keeps no history, the list lacks an ended job. Then only the result of Wait shows how the job
		// ended.
		if err != nil || len(list.Jobs) > 0 && !list.Jobs[0].EnqueuedAt.Before(job.EnqueuedAt) {
			return list, err
		}
	}
	return &api.JobList{Jobs: []api.Job{*job}}, nil
}

func printJobDetails(w io.Writer, list *api.JobList) {
	for i := range list.Jobs {
		if i > 0 {
			fmt.Fprintln(w)
		}
		printJob(w, &list.Jobs[i])
	}
	if list.Next != "" {
		fmt.Fprintln(w, "\nmore jobs have this id: select one tenant with --key, or list all of the jobs with fairlead jobs --id")
	}
}

func printJob(w io.Writer, j *api.Job) {
	const width = 11
	line := func(name, value string) {
		if value != "" {
			printLines(w, width, name, value)
		}
	}
	line("queue", j.Queue)
	line("seq", formatSeq(j))
	line("id", j.ID)
	line("kind", j.Kind)
	line("lock", formatLock(j.Lock, j.LockLimit))
	line("tenant", keyName(j.Key))
	line("level", strconv.Itoa(j.Priority))
	line("state", string(j.State))
	line("reason", j.Reason)
	line("snoozed", j.SnoozeReason)
	line("ahead", formatAhead(j))
	if j.HeldBack != nil {
		line("held back", j.HeldBack.Because+": "+j.HeldBack.Says)
	}
	line("handle", j.Delayed)
	line("enqueued", formatTime(j.EnqueuedAt))
	for _, attempt := range j.Attempts {
		line("attempt "+strconv.Itoa(attempt.Attempt), describeAttempt(attempt))
		line("  error", attempt.Error)
	}
	line("progress", string(j.Progress))
	line("next at", formatTime(j.NextAt))
	line("ended", formatTime(j.EndedAt))
	line("output", string(j.Output))
	if j.OutputDropped {
		line("output", "dropped: the output exceeded history.max_output or the NATS limit, or the worker could not send it")
	}
}

func describeAttempt(a api.JobAttempt) string {
	text := cmp.Or(formatTime(a.StartedAt), "start not recorded")
	if a.Agent != "" {
		text += " at " + a.Agent
	}
	if !a.StartedAt.IsZero() && !a.EndedAt.IsZero() {
		text += ", ran " + a.EndedAt.Sub(a.StartedAt).Round(time.Millisecond).String()
	}
	return text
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

func (a *app) jobsCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "jobs QUEUE",
		Short: "List a queue's jobs, by state, tenant and kind",
		Long: `List a queue's jobs, a page at a time. Unfinished jobs and dead letters are listed oldest first.
Ended jobs come from the queue's history, and are listed newest first.

A job's state is one of: delayed, waiting, running, retrying, dead. If the queue keeps a history,
you can also list these states: done, cancelled, expired, evicted, purged, replaced.`,
		Example: `  fairlead jobs orders --state running
  fairlead jobs orders --state retrying --key acme -o json
  fairlead jobs orders --kind billing.send_invoice`,
		Args: cobra.ExactArgs(1),
	}
	var q api.JobQuery
	socket, key := a.addSocketFlag(command), addKeyFlag(command)
	most := addNumberFlag(command, "max", 100, api.MaxJobsPage, "page size")
	state := command.Flags().String("state", "", "only jobs in this state")
	command.Flags().StringVar(&q.ID, "id", "", "only jobs with this id")
	addKindFlag(command, &q.Kind)
	command.Flags().StringVar(&q.After, "after", "", "show the next page; pass the cursor that was printed with the previous page")
	command.ValidArgsFunction = completeQueue(socket)
	setQuery(a, command, socket, func(ctx context.Context, c *client.Client, args []string) (*api.JobList, error) {
		q.State, q.Key, q.Max = api.JobState(*state), key(), *most
		return c.Jobs(ctx, args[0], q)
	}, printJobs)
	return command
}

func printJobs(w io.Writer, list *api.JobList) {
	const detailWidth = 70
	t := newLockTable(w, list.Jobs, func(j *api.Job) string { return j.Kind }, func(j *api.Job) string { return j.Lock },
		"SEQ", "STATE", "LEVEL", "TENANT", "ID", "KIND", "LOCK", "ATTEMPT", "AGE", "DETAIL")
	for i := range list.Jobs {
		j, age := &list.Jobs[i], "-"
		if !j.EnqueuedAt.IsZero() {
			age = formatSeconds(time.Since(j.EnqueuedAt).Seconds())
		}
		t.row(formatSeq(j), j.State, j.Priority, keyName(j.Key), cmp.Or(j.ID, "-"), cmp.Or(j.Kind, "-"), cmp.Or(j.Lock, "-"),
			j.Attempt, age, truncate(jobDetail(j), detailWidth))
	}
	t.flush()
	if list.Next != "" {
		fmt.Fprintf(w, "next page: --after %s\n", printable(list.Next))
	}
	if list.Note != "" {
		fmt.Fprintln(w, printable(list.Note))
	}
}

// jobDetail returns the DETAIL column of "fairlead jobs". Depending on the job's state, this is its place in the queue,
// its next attempt, its progress, or its output or error.
func jobDetail(j *api.Job) string {
	var last api.JobAttempt
	if n := len(j.Attempts); n > 0 {
		last = j.Attempts[n-1]
	}
	switch {
	case j.HeldBack != nil:
		return formatAhead(j) + " ahead, held back by " + heldBackBy(j.HeldBack)
	case j.Ahead != nil:
		return formatAhead(j) + " ahead"
	case !j.NextAt.IsZero():
		return strings.TrimSuffix("in "+formatSeconds(max(time.Until(j.NextAt), 0).Seconds())+": "+firstLine(last.Error), ": ")
	case j.State == api.JobRunning:
		return strings.TrimSpace(last.Agent + " " + string(j.Progress))
	default:
		return cmp.Or(string(j.Output), firstLine(last.Error), j.Reason)
	}
}

// firstLine returns the first line of text. For a job's error, this omits the stack trace.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
