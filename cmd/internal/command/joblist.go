package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) jobsCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "jobs QUEUE",
		Short: "List a queue's jobs, by state, tenant, kind or content",
		Long: `List a queue's jobs, a page at a time, or all pages with --all. Unfinished jobs and dead letters are
listed oldest first. Ended jobs come from the queue's history, and are listed newest first.

A job's state is one of: delayed, waiting, running, retrying, paused, dead. A paused job sleeps
between its steps, or waits for a signal. --state retrying lists paused jobs too, because that is
their state in the API. If the queue keeps a history, you can also list these states: done,
cancelled, expired, evicted, purged, replaced.

--since and --until select ended jobs by the time of their end. A list with ended jobs has a last
column, RAN, which shows how long each job's last attempt took. --slowest sorts the whole selection
by that time.

--contains searches the payloads of unfinished jobs and dead letters. It also searches the payloads
that the history keeps. In a Celery task, a Django task or an Active Job, it searches only the
arguments. You need permission to pull from the queue.

A retry by Celery or Active Job is a new job, which is delayed until it is due. The list marks it as
a retry, and shows the error that caused it if the queue keeps a history.`,
		Example: `  fairlead jobs orders --state running
  fairlead jobs orders --state retrying --key acme -o json
  fairlead jobs orders --state delayed --retries
  fairlead jobs orders --state done --since 24h --until 12h
  fairlead jobs orders --kind billing.send_invoice --all
  fairlead jobs orders --contains 4711
  fairlead jobs orders --since 24h --slowest 10`,
		Args: cobra.ExactArgs(1),
	}
	socket, output, filter := a.addSocketFlag(command), addOutputFlag(command, "table", "json"), addFilters(command)
	page := addPageFlags(command)
	state := command.Flags().String("state", "", "only jobs in this state")
	retries := command.Flags().Bool("retries", false, "only the retries that a framework has scheduled")
	slowest := addNumberFlag(command, "slowest", 0, api.MaxJobsPage, "list only this many ended jobs, starting with the one that ran longest")
	command.MarkFlagsMutuallyExclusive("slowest", "max")
	command.MarkFlagsMutuallyExclusive("slowest", "after")
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		q := filter.jobs()
		if q.State, q.Retries, q.Slowest = api.JobState(*state), *retries, *slowest; q.Slowest == 0 {
			q.Max, q.After = page.size(), *page.after
		}
		list, err := listJobs(ctx, c, args[0], q, *page.all)
		if err == nil {
			err = printResult(a, output, list, printJobs)
		}
		if err != nil {
			return err
		}
		a.warnUnsearched(list.Unsearched)
		a.warnCutOff(list.Next, len(list.Jobs), "job")
		return nil
	})
	return command
}

// pageFlags holds the flags that choose the pages of a list.
type pageFlags struct {
	command *cobra.Command
	max     *int
	after   *string
	all     *bool
}

func addPageFlags(command *cobra.Command) pageFlags {
	return pageFlags{
		command: command,
		max:     addNumberFlag(command, "max", 100, api.MaxJobsPage, "page size"),
		after:   command.Flags().String("after", "", "show the next page; pass the cursor that was printed with the previous page"),
		all:     command.Flags().Bool("all", false, "show all pages"),
	}
}

func (p pageFlags) size() int {
	if *p.all && !p.command.Flags().Changed("max") {
		return api.MaxJobsPage
	}
	return *p.max
}

// listJobs returns the page that q selects. If all is true, it appends all later pages.
func listJobs(ctx context.Context, c *client.Client, queue string, q api.JobQuery, all bool) (*api.JobList, error) {
	list := &api.JobList{Jobs: []api.Job{}}
	for {
		call, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		page, err := c.Jobs(call, queue, q)
		cancel()
		if err != nil {
			return nil, err
		}
		if len(page.Jobs) > 0 || len(list.Jobs) == 0 { // the note of an empty page says why it is empty
			list.Note = cmp.Or(list.Note, page.Note)
		}
		list.Jobs, list.Next, list.Unsearched = append(list.Jobs, page.Jobs...), page.Next, list.Unsearched+page.Unsearched
		if q.After = page.Next; !all || q.After == "" {
			return list, nil
		}
	}
}

func printJobs(w io.Writer, list *api.JobList) {
	const detailWidth = 70
	columns := []any{"SEQ", "STATE", "LEVEL", "TENANT", "ID", "KIND", "LOCK", "ATTEMPT", "AGE", "DETAIL"}
	hasEnded := slices.ContainsFunc(list.Jobs, func(j api.Job) bool { return j.State.Ended() })
	if hasEnded { // last, so that the other columns keep their places for scripts
		columns = append(columns, "RAN")
	}
	t := newLockTable(w, list.Jobs, func(j *api.Job) string { return j.Kind }, func(j *api.Job) string { return j.Lock }, columns...)
	for i := range list.Jobs {
		j, age := &list.Jobs[i], "-"
		if !j.EnqueuedAt.IsZero() {
			age = formatSeconds(time.Since(j.EnqueuedAt).Seconds())
		}
		cells := []any{formatSeq(j), j.ShownState(), j.Priority, keyName(j.Key), cmp.Or(j.ID, "-"), cmp.Or(j.Kind, "-"), cmp.Or(j.Lock, "-"), j.Attempt, age}
		if detail := truncate(jobDetail(j), detailWidth); hasEnded {
			t.row(append(cells, cmp.Or(detail, "-"), formatRunTime(j))...)
		} else {
			t.row(append(cells, detail)...)
		}
	}
	t.flush()
	if list.Next != "" {
		fmt.Fprintf(w, "next page: --after %s\n", printable(list.Next))
	}
	if list.Note != "" {
		fmt.Fprintln(w, printable(list.Note))
	}
}

// formatRunTime returns how long the last attempt of an ended job took, or "-" if that is unknown.
func formatRunTime(j *api.Job) string {
	ran, known := j.RunTime()
	if !known {
		return "-"
	}
	return ran.Round(time.Millisecond).String()
}

// jobDetail returns the DETAIL column of "fairlead jobs". A framework's retry says that it is one, and shows the error
// that caused it until it starts.
func jobDetail(j *api.Job) string {
	detail := stateDetail(j)
	switch {
	case !j.Retry:
		return detail
	case detail == "" || !j.NextAt.IsZero():
		detail = strings.TrimSpace("retry " + detail)
	default:
		detail = "retry, " + detail
	}
	if j.RetryError != "" {
		detail += ": " + firstLine(j.RetryError)
	}
	return detail
}

// stateDetail returns what matters most in the job's state: its place in the queue, its next attempt, its progress, or
// its output or error.
func stateDetail(j *api.Job) string {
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
