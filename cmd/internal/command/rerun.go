package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) rerunCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "rerun QUEUE SEQ... | --id ID | --all [filters]",
		Short: "Run finished jobs again",
		Long: `Publish a copy of each given job. The job must be done, and the queue's history must have its
payload, which needs the setting history.max_payload. For a dead letter, use "fairlead dead retry".

The copy has the same tenant, id, kind, level, lock, timeout, cost, headers and payload. It starts
without steps or attempts, and obeys all limits and pauses. Each call makes another copy. With --id,
the newest ended job with that id is copied.

Rerunning a Celery task also reruns the rest of its chain. That overwrites the results of the task,
its chain and its callbacks.

If a job cannot be copied, the others are still copied, and the exit code is 1.

With --all, the command copies the done jobs that match the filters when it starts, the oldest
first. It shows their number, and asks for confirmation. If a job has been rerun before, only its
latest run is copied. A Celery task is skipped if the chain of another selected task will run it.

If --all is interrupted, repeat the command with the same filters, and add the --resume option that
it printed. The command then skips each job whose copy it finds in the queue, the dead letters or
the history. If a copy has already left all three, its job is copied again.`,
		Example: `  fairlead rerun exports 1796000000000017
  fairlead rerun exports --id export-17 --key acme
  fairlead rerun exports --all --kind csv --since 2h
  fairlead rerun exports --all --contains 4711`,
		Args: cobra.MinimumNArgs(1),
	}
	socket, output, filter := a.addAdminFlag(command), addOutputFlag(command, "table", "json"), addFilters(command)
	flags, yes := command.Flags(), addPurgeYesFlag(command)
	all := flags.Bool("all", false, "copy all done jobs that match the filters")
	resume := flags.String("resume", "", "continue an interrupted --all, with the `token` that it printed")
	state := flags.String("state", string(api.JobDone), "")
	for _, name := range []string{"state", "reason", "group"} { // a command line of "jobs" may have them
		_ = flags.MarkHidden(name)
	}
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) (err error) {
		isFilter := func(name string) bool { return flags.Changed(name) && name != "id" && name != "key" }
		switch {
		case !strings.EqualFold(*state, string(api.JobDone)) || flags.Changed("reason") || flags.Changed("group"):
			return usagef(`only done jobs can be rerun: for dead ones, use "fairlead dead retry"`)
		case *all && len(args) > 1:
			return usagef("select jobs either by SEQ, or with --all and filters")
		case !*all && (slices.ContainsFunc(filterNames, isFilter) || flags.Changed("resume")):
			return usagef("filters and --resume need --all, which copies every job that matches")
		case !*all:
			return a.rerunNamed(ctx, c, args, filter.jobs(), output)
		}
		r := &bulkRerun{app: a, client: c, queue: args[0], token: newRerunToken()}
		if flags.Changed("resume") {
			r.token, err = parseRerunToken(*resume)
		}
		if err = cmp.Or(err, filter.checkNoneEmpty()); err != nil {
			return err
		}
		filter.now = r.token.began
		return r.run(ctx, filter.jobs(), !*yes && isTerminal(a.stdin), output)
	})
	return command
}

// rerunNamed copies the jobs that the command line names by sequence, or by the id in q. The first argument is the queue.
func (a *app) rerunNamed(ctx context.Context, c *client.Client, args []string, q api.JobQuery, output *choiceFlag) error {
	refs, err := parseJobRefs(args[1:], q.ID, q.Key)
	if err != nil {
		return err
	}
	done, err := a.rerunEach(ctx, c, args[0], refs)
	if len(done.Jobs)+len(done.Failed) == 0 {
		return err
	}
	return errors.Join(err, printResult(a, output, done, func(w io.Writer, done *api.Reruns) {
		for _, job := range done.Jobs {
			fmt.Fprintf(w, "job %d runs again as job %d\n", job.Of, job.Seq)
		}
	}))
}

// refusesOneJob reports whether the error of a rerun says nothing about other jobs.
func refusesOneJob(e *api.Error) bool {
	return e.Code == api.CodeNotRerunnable || e.Code == api.CodeUnknownJob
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
func (a *app) rerunEach(ctx context.Context, c *client.Client, queue string, refs []client.JobRef) (*api.Reruns, error) {
	done := &api.Reruns{Jobs: []api.Rerun{}, Failed: []api.FailedRerun{}}
	for i, ref := range refs {
		callCtx, cancel := context.WithTimeoutCause(ctx, indexTimeout, errAgentTimeout)
		job, err := c.Rerun(callCtx, queue, ref)
		cancel()
		switch refusal, ok := errors.AsType[*api.Error](err); {
		case err == nil:
			done.Jobs = append(done.Jobs, *job)
		case len(refs) == 1:
			return done, err
		case ok && refusesOneJob(refusal):
			done.Failed = append(done.Failed, api.FailedRerun{Seq: ref.Seq, Error: refusal})
			a.warnf("%s", printable(refusal.Message))
		default:
			return done, fmt.Errorf("stopped at job %d, with %d more not tried: %w", ref.Seq, len(refs)-i-1, err)
		}
	}
	if len(done.Failed) > 0 {
		return done, fmt.Errorf("%d of %d jobs cannot run again", len(done.Failed), len(refs))
	}
	return done, nil
}
