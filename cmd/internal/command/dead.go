package command

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/parse"
)

func (a *app) deadCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "dead summary|list|show|retry|purge QUEUE",
		Short: "Inspect, retry or delete jobs that have failed permanently",
		Long: `Inspect, retry or delete dead letters, which are jobs that have failed permanently. Select a dead
letter by the job's sequence number or id. These commands connect to the agent's admin socket.`,
		Example: `  fairlead dead summary orders
  fairlead dead list orders
  fairlead dead show orders 1796000000000017
  fairlead dead retry orders 1796000000000017
  fairlead dead retry orders --all --priority low
  fairlead dead purge orders`,
	}
	command.AddCommand(a.deadSummaryCommand(), a.deadListCommand(), a.deadShowCommand(), a.deadRetryCommand(), a.deadPurgeCommand())
	return command
}

func (a *app) deadListCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "list QUEUE",
		Short: "List a queue's dead letters, the oldest first",
		Example: `  fairlead dead list orders
  fairlead dead list orders --key acme --reason rejected -o json
  fairlead dead list orders --since 2h --error timeout`,
		Args: cobra.ExactArgs(1),
	}
	limit := addNumberFlag(command, "max", 100, math.MaxInt, "page size, up to 1000")
	after := command.Flags().String("after", "", "show the next page; pass the cursor that was printed with the previous page")
	filter := addDeadFilter(command)
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.DeadList, error) {
		q := filter()
		q.Max, q.After = *limit, *after
		list, err := c.DeadPage(ctx, args[0], q)
		return list, explainOlderAgent(err)
	}, func(w io.Writer, list *api.DeadList) { printDead(w, list, *after == "" && filter() == api.DeadQuery{}) })
	return command
}

// printDead prints one page of dead letters as a table. first must be true only for the first page of an unfiltered
// list, because the number of remaining dead letters is known only then.
func printDead(w io.Writer, list *api.DeadList, first bool) {
	t := newLockTable(w, list.Dead, func(d *api.DeadLetter) string { return d.Kind }, func(d *api.DeadLetter) string { return d.Lock },
		"SEQ", "LEVEL", "TENANT", "ID", "KIND", "LOCK", "REASON", "ATTEMPTS", "DIED", "SIZE", "LAST ERROR")
	for i := range list.Dead {
		d := &list.Dead[i]
		t.row(d.Seq, d.Priority, keyName(d.Key), cmp.Or(d.ID, "-"), cmp.Or(d.Kind, "-"), cmp.Or(d.Lock, "-"), d.Reason, d.Attempts,
			formatSeconds(time.Since(d.DiedAt).Seconds())+" ago", formatSize(uint64(d.Size)), truncate(firstLine(d.LastError), 60))
	}
	t.flush()
	if more := list.Total - uint64(len(list.Dead)); first && more > 0 {
		fmt.Fprintf(w, "and %d more\n", more)
	}
	if list.Next != "" {
		fmt.Fprintf(w, "next page: --after %s\n", printable(list.Next))
	}
}

func (a *app) deadShowCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "show QUEUE SEQ | --id ID",
		Short: "Show one dead letter with its payload",
		Long: `Show a dead letter's details and its original payload. With --data, print only the payload, byte for
byte.`,
		Example: `  fairlead dead show orders 1796000000000017
  fairlead dead show orders --id order-17 --key acme -o json
  fairlead dead show orders 1796000000000017 --data | jq .order`,
		Args: cobra.RangeArgs(1, 2),
	}
	only := command.Flags().Bool("data", false, "print only the payload")
	filter := addDeadFilter(command)
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.DeadLetter, error) {
		seq, err := resolveDeadLetter(ctx, c, args, filter())
		if err != nil {
			return nil, err
		}
		return c.DeadLetter(ctx, args[0], seq)
	}, func(w io.Writer, d *api.DeadLetter) {
		if *only {
			_, _ = w.Write(d.Payload())
		} else {
			printDeadLetter(w, d)
		}
	})
	command.MarkFlagsMutuallyExclusive("data", "output")
	return command
}

func printDeadLetter(w io.Writer, d *api.DeadLetter) {
	const width = 13
	line := func(name string, value any) { fmt.Fprintf(w, "%-*s %s\n", width, name, printable(fmt.Sprint(value))) }
	line("queue", d.Queue)
	line("seq", d.Seq)
	level := strconv.Itoa(d.Priority)
	if d.Unprioritised {
		level += " (published without a priority)"
	}
	line("level", level)
	line("tenant", keyName(d.Key))
	line("reason", d.Reason)
	line("attempts", d.Attempts)
	printLines(w, width, "last error", d.LastError)
	line("enqueued at", d.EnqueuedAt.Format(time.RFC3339Nano))
	line("died at", d.DiedAt.Format(time.RFC3339Nano))
	for _, v := range []struct{ name, value string }{
		{"agent", d.Agent}, {"id", d.ID}, {"kind", d.Kind}, {"lock", formatLock(d.Lock, d.LockLimit)}, {"content type", d.ContentType},
		{"no steps", d.StepsNote},
	} {
		if v.value != "" {
			line(v.name, v.value)
		}
	}
	if d.Weight > 0 {
		line("weight", d.Weight)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		line("header", name+": "+d.Headers[name])
	}
	line("size", formatSize(uint64(d.Size)))
	if d.Data != nil {
		fmt.Fprintf(w, "\n%s\n", printableText(*d.Data))
	} else {
		fmt.Fprintf(w, "\nthe payload is not text: use --data to print it unchanged, or -o json to print it as base64\n")
	}
}

// printLines prints name, padded to width, followed by value. If value has several lines, they are aligned under its
// first line.
func printLines(w io.Writer, width int, name, value string) {
	indent := "\n" + strings.Repeat(" ", width+1)
	fmt.Fprintf(w, "%-*s %s\n", width, name, strings.ReplaceAll(printableText(strings.TrimRight(value, "\n")), "\n", indent))
}

// printableText escapes the control characters in s, but keeps its line breaks and expands its tabs to spaces.
func printableText(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		lines[i] = printable(strings.ReplaceAll(strings.TrimSuffix(l, "\r"), "\t", "    "))
	}
	return strings.Join(lines, "\n")
}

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
to run all steps again.

A dead letter is deleted only after its new job is stored. If you retry the same dead letter twice,
only one job is created.

A retry fails if the queue is full. A retry also fails if a newer job with the same id has replaced
the failed job (see "publish --replace"). When a retry fails, the dead letter is kept. The command
prints the reason and exits with 1.`,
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
	filter := addDeadFilter(command)
	priority := command.Flags().String("priority", "", "the priority level's name or number; 0 is the highest")
	restart := command.Flags().Bool("restart", false, "start the jobs from the beginning, without their stored steps")
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		q := filter()
		if err := checkNoEmptyFilter(command, q); err != nil {
			return err
		}
		selected := *all || q != api.DeadQuery{}
		if selected == (len(args) > 1) {
			return usagef("select dead letters either by SEQ, or with --all, --id, --key, --kind, --reason, --error, --group, --since or --until")
		}
		seqs, err := parseSequences(args[1:])
		if err != nil {
			return err
		}
		if q.Key, err = tenantOfDeadLetter(ctx, c, args[0], q); err != nil {
			return err
		}
		r := api.DeadRetry{
			Seqs: seqs, All: selected && q.ID == "", ID: q.ID, Key: q.Key, Reason: q.Reason, Kind: q.Kind,
			Since: q.Since, DiedUntil: q.Until, Error: q.Error, Group: q.Group, Restart: *restart,
		}
		if command.Flags().Changed("priority") {
			if r.Priority, err = json.Marshal(*priority); err != nil {
				return err
			}
		}
		return explainOlderAgent(a.retryDead(ctx, c, args[0], r))
	})
	return command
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
			a.warnf("the remaining dead letters were not retried: run the command again when the queue has room")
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
