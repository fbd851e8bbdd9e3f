package command

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// retryPageSize is the maximum number of dead letters that "dead retry" retries in one request when it selects them by
// filter or with --all.
const retryPageSize = 500

func (a *app) deadRetryCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "retry QUEUE SEQ... | --id ID | --all",
		Short: "Put dead letters back into their queue",
		Long: `Put dead letters back into their queue as new jobs, with the same tenant, headers and payload. Each
new job starts again at attempt 1. Use --priority to set the priority level of the new jobs. The
default is the queue's dead_letters.retry_priority setting. If that setting is absent, the jobs keep
their original level.

A new job keeps the steps that the failed job has stored, and does not run them again. Use --restart
to run all steps again. If the steps were deleted to free capacity, you can retry the job only with
--restart.

A dead letter is deleted only after its new job is stored. If you retry the same dead letter twice,
only one job is created.

A retry fails if the queue is full. A retry also fails if a newer job with the same id has replaced
the failed job (see "publish --replace"). When a retry fails, the dead letter is kept. The command
prints the reason and exits with 1.

With --contains, the command shows how many dead letters match, and asks for confirmation.`,
		Example: `  fairlead dead retry orders 1796000000000017
  fairlead dead retry orders 1796000000000017 1796000000000018 --priority 2
  fairlead dead retry orders --id order-17 --key acme
  fairlead dead retry orders --id order-17 --key acme --restart
  fairlead dead retry orders --all --key acme --reason max_attempts
  fairlead dead retry orders --kind billing.send_invoice
  fairlead dead retry orders --since 2h --error "connection refused"`,
		Args: cobra.MinimumNArgs(1),
	}
	all := command.Flags().Bool("all", false, "retry all dead letters of the queue, or all that match the filters")
	filter := addFilters(command)
	priority := command.Flags().String("priority", "", "the priority level's name or number; 0 is the highest")
	yes := addPurgeYesFlag(command)
	restart := command.Flags().Bool("restart", false, "start the jobs from the beginning, without their stored steps")
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		q := filter.dead()
		if err := filter.checkNoneEmpty(); err != nil {
			return err
		}
		selected := *all || q != api.DeadQuery{}
		if selected == (len(args) > 1) {
			return usagef("select dead letters either by SEQ, or with --all, --id, --key, --kind, --reason, --error, --group, --contains, --since or --until")
		}
		seqs, err := parseSequences(args[1:])
		if err != nil {
			return err
		}
		if q.Key, err = tenantOfDeadLetter(ctx, c, args[0], q); err != nil {
			return err
		}
		if q.Contains != "" {
			if err := a.confirmRetry(ctx, c, args[0], &q, !*yes && isTerminal(a.stdin)); err != nil {
				return err
			}
		}
		r := api.DeadRetry{Filter: q.Filter, DiedUntil: q.Until, Seqs: seqs, All: selected && q.ID == "", Restart: *restart}
		if command.Flags().Changed("priority") {
			if r.Priority, err = json.Marshal(*priority); err != nil {
				return err
			}
		}
		return a.retryDead(ctx, c, args[0], r)
	})
	return command
}

// confirmRetry shows how many dead letters a search selects, because a short text matches more than people expect. It asks
// for a confirmation if ask is true. It caps q like [countDead].
func (a *app) confirmRetry(ctx context.Context, c *client.Client, queue string, q *api.DeadQuery, ask bool) error {
	summary, err := countDead(ctx, c, queue, q)
	if err != nil {
		return err
	}
	if revived := *q; q.Reason == "" { // a retry takes those only if it names their reason
		revived.Reason = api.DeadRevived
		left, err := summarizeDead(ctx, c, queue, revived)
		if err != nil {
			return err
		}
		summary.Matched -= min(left.Matched, summary.Matched)
	}
	a.warnUnsearched(summary.Unsearched)
	which := countOf(int(summary.Matched), "matching dead letter")
	if !ask {
		a.warnf("retrying %s", which)
	} else if summary.Matched > 0 && !a.confirmPurge("Retry "+which+" of queue "+queue+"?") {
		return errors.New("nothing was retried")
	}
	return nil
}

// parseSequences parses args as the sequence numbers of dead letters. It returns a usage error for an invalid number.
func parseSequences(args []string) ([]uint64, error) {
	var seqs []uint64
	for _, arg := range args {
		n, err := parse.Sequence(arg)
		if err != nil {
			return nil, usagef(`%s is not a sequence number: use a number that "fairlead dead list" shows`, quote(arg))
		}
		seqs = append(seqs, n)
	}
	return seqs, nil
}

// retriedSummary is the JSON output of "fairlead dead retry".
type retriedSummary struct {
	Retried int `json:"retried"`
	Failed  int `json:"failed"`
}

// retryDead retries the dead letters that r selects, one page at a time, and prints the totals. It reports each failed
// retry on stderr, and stops early if the queue is full.
func (a *app) retryDead(ctx context.Context, c *client.Client, queue string, r api.DeadRetry) error {
	total := int64(len(r.Seqs))
	if total == 0 {
		r.Max, total = retryPageSize, -1
	}
	if r.All && r.Query() == (api.DeadQuery{}) {
		if list, err := c.Dead(ctx, queue, 1); err == nil {
			total = int64(list.Total)
		}
	}
	bar := a.newProgressBar(total, "putting back")
	defer func() { _ = bar.Finish() }()
	var sum retriedSummary
	for {
		done, err := c.RetryDead(ctx, queue, r)
		if err != nil {
			_ = bar.Clear()
			if sum.Retried > 0 {
				_ = writeJSONLine(a.stdout, sum)
			}
			return err
		}
		sum.Retried += done.Retried
		sum.Failed += len(done.Failed)
		full := false
		for _, f := range done.Failed {
			_ = bar.Clear()
			a.warnf("%d: %s", f.Seq, printable(f.Error.Error()))
			full = full || f.Error.Code == api.CodeQueueFull && f.Error.Reason != "max_messages_per_key" && f.Error.Reason != api.ReasonShare
		}
		if !done.FailedUntil.IsZero() && total > 0 { // failed jobs that wait for room follow the dead letters
			total = -1
			bar.ChangeMax64(total)
		}
		_ = bar.Add(done.Retried + len(done.Failed))
		if r.From, r.Until, r.FailedUntil = done.Next, done.Until, done.FailedUntil; r.From == 0 {
			break
		}
		if full {
			a.warnf("the remaining dead letters were not retried: run the command again when the queue has free capacity")
			break
		}
	}
	_ = bar.Clear()
	if err := writeJSONLine(a.stdout, sum); err != nil {
		return err
	}
	if sum.Failed > 0 {
		return errReported
	}
	if sum.Retried == 0 && r.Query() != (api.DeadQuery{}) {
		a.warnf("no dead letter matches; fairlead dead summary %s lists the existing ones", printable(queue))
	}
	return nil
}
