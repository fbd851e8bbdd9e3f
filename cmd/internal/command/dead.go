package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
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
  fairlead dead list orders --since 2h --error timeout
  fairlead dead list orders --contains 4711 --all`,
		Args: cobra.ExactArgs(1),
	}
	output, filter, page := addOutputFlag(command, "table", "json"), addFilters(command), addPageFlags(command)
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		q := filter.dead()
		first := q == api.DeadQuery{} && *page.after == ""
		q.Max, q.After = page.size(), *page.after
		list, err := listDead(ctx, c, args[0], q, *page.all)
		if err == nil {
			err = printResult(a, output, list, func(w io.Writer, list *api.DeadList) { printDead(w, list, first) })
		}
		if err != nil {
			return err
		}
		a.warnUnsearched(list.Unsearched)
		a.warnCutOff(list.Next, len(list.Dead), "dead letter")
		return nil
	})
	return command
}

// listDead returns the page that q selects. If all is true, it appends all later pages.
func listDead(ctx context.Context, c *client.Client, queue string, q api.DeadQuery, all bool) (*api.DeadList, error) {
	list := &api.DeadList{Dead: []api.DeadLetter{}}
	for {
		call, cancel := context.WithTimeoutCause(ctx, timeoutFor(q), errAgentTimeout)
		page, err := c.DeadPage(call, queue, q)
		cancel()
		if err != nil {
			return nil, err
		}
		list.Dead, list.Next, list.Unsearched = append(list.Dead, page.Dead...), page.Next, list.Unsearched+page.Unsearched
		list.Total = max(page.Total, uint64(len(list.Dead)))
		if q.After = page.Next; !all || q.After == "" {
			return list, nil
		}
	}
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
	filter := addFilters(command)
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.DeadLetter, error) {
		seq, err := resolveDeadLetter(ctx, c, args, filter.dead())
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
