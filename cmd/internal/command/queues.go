package command

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/cmd/internal/plain"
)

func (a *app) queuesCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "queues [NAME]",
		Short: "List all queues, or show one queue's priority levels and tenants",
		Example: `  fairlead queues
  fairlead queues orders --keys 20
  fairlead queues orders -o json | jq .levels`,
		Args: cobra.MaximumNArgs(1),
	}
	socket := a.addSocketFlag(command)
	keys := addNumberFlag(command, "keys", 10, math.MaxInt, "how many tenants to show, starting with those that have the most jobs")
	setQuery(a, command, socket, func(ctx context.Context, c *client.Client, args []string) (any, error) {
		switch {
		case len(args) == 1:
			return c.Queue(ctx, args[0], *keys)
		case command.Flags().Changed("keys"):
			return nil, usagef("--keys needs the NAME of a queue")
		}
		return c.Queues(ctx)
	}, func(w io.Writer, answer any) {
		if one, ok := answer.(*api.QueueStatus); ok {
			printQueue(w, one)
		} else {
			printQueues(w, answer.(*api.QueueList))
		}
	})
	return command
}

func printQueues(w io.Writer, list *api.QueueList) {
	more := retryColumns(slices.ContainsFunc(list.Queues, func(q api.QueueSummary) bool { return q.Retrying > 0 }))
	t := newTable(w, more.fit("QUEUE", "LEVELS", "WAITING", "IN FLIGHT", "DELAYED", "DEAD", "SIZE", "RETRYING", "PAUSED")...)
	for _, q := range list.Queues {
		name := q.Name
		if q.Paused {
			name += " (paused)"
		}
		if q.Unknown {
			t.row(more.fit(name, q.Levels, "?", "?", "?", "?", "?", "?", "?")...)
			continue
		}
		t.row(more.fit(name, q.Levels, q.Waiting, q.InFlight, q.Delayed-q.Retrying, q.Dead, formatSize(q.Bytes), q.Retrying-q.PausedJobs, q.PausedJobs)...)
	}
	t.flush()
	for _, q := range list.Queues {
		for _, p := range q.Problems {
			fmt.Fprintf(w, "%s cannot serve: %s\n", printable(q.Name), printable(p.Message))
		}
		for _, h := range q.HeldBack {
			fmt.Fprintf(w, "%s: %s\n", printable(q.Name), printable(h.Says))
		}
		if q.Advice != "" {
			fmt.Fprintf(w, "%s: %s\n", printable(q.Name), printable(q.Advice))
		}
	}
}

// retryColumns says whether a table ends with the columns RETRYING and PAUSED. It does only if they count any job.
type retryColumns bool

// fit returns the cells of a row that the table shows.
func (shown retryColumns) fit(cells ...any) []any {
	if shown {
		return cells
	}
	return cells[:len(cells)-2]
}

// countIfAny returns a further item for a list of job counts, such as ", 2 paused". It returns "" if n is 0.
func countIfAny(n uint64, state string) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %d %s", n, state)
}

func printQueue(w io.Writer, q *api.QueueStatus) {
	fmt.Fprintf(w, "queue %s: %d waiting, %d in flight, %d delayed%s%s, %d dead, %s", printable(q.Name), q.Waiting, q.InFlight, q.Delayed-q.Retrying,
		countIfAny(q.Retrying-q.PausedJobs, "retrying"), countIfAny(q.PausedJobs, "paused"), q.Dead, formatSize(q.Bytes))
	if q.Waiting > 0 {
		fmt.Fprintf(w, ", the oldest has waited %s", formatSeconds(q.OldestAgeSeconds))
	}
	fmt.Fprintln(w)
	if p := q.Controls.Paused; p != nil {
		fmt.Fprintf(w, "paused: no jobs are delivered%s\n", formatSetBy(*p))
	}
	for _, p := range q.Controls.PausedKinds {
		fmt.Fprintf(w, "paused: kind %s%s\n", printable(p.Kind), formatSetBy(p.Said))
	}
	if n := len(q.Controls.PausedSchedules); n > 0 {
		fmt.Fprintf(w, "paused: %s; fairlead schedules list %s shows which\n", countOf(n, "schedule"), printable(q.Name))
	}
	for _, h := range q.HeldBack {
		fmt.Fprintln(w, printable(h.Says))
	}
	if q.FailedWaiting > 0 {
		fmt.Fprintf(w, "failed jobs that wait to become dead letters: %d\n", q.FailedWaiting)
	}
	if q.DeadDropped > 0 {
		fmt.Fprintf(w, "dead letters dropped to free capacity, since the leader's agent started: %d\n", q.DeadDropped)
	}
	if q.Subscription != nil {
		fmt.Fprintf(w, "events: %s\n", printable(subscriptionLine(q.Subscription)))
	}
	for _, warning := range q.Warnings {
		fmt.Fprintf(w, "warning: %s\n", printable(warning))
	}
	if q.Advice != "" {
		fmt.Fprintf(w, "advice: %s\n", printable(q.Advice))
	}
	fmt.Fprintln(w)
	more := retryColumns(slices.ContainsFunc(q.LevelStats, func(l api.LevelStat) bool { return l.Retrying > 0 }))
	t := newTable(w, more.fit("LEVEL", "NAME", "WAITING", "IN FLIGHT", "DELAYED", "OLDEST", "RETRYING", "PAUSED")...)
	for _, l := range q.LevelStats {
		oldest := "-"
		if l.Waiting > 0 {
			oldest = formatSeconds(l.OldestAgeSeconds)
		}
		t.row(more.fit(l.Priority, l.Name, l.Waiting, l.InFlight, l.Delayed-l.Retrying, oldest, l.Retrying-l.PausedJobs, l.PausedJobs)...)
	}
	t.flush()
	printKeys(w, q)
	printKinds(w, q.Kinds)
	printStreams(w, q.Streams)
	printSchedules(w, q)
	printKeyControls(w, q)
}

func printKeys(w io.Writer, q *api.QueueStatus) {
	if len(q.Keys) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable(w, "TENANT", "WAITING", "IN FLIGHT", "WEIGHT", "FROM")
	for _, k := range q.Keys {
		name := keyName(k.Key)
		if k.Paused {
			name += " (paused)"
		}
		t.row(name, k.Waiting, k.InFlight, k.Weight, k.From)
	}
	t.flush()
	if more := q.KeysTotal - len(q.Keys); more > 0 {
		fmt.Fprintf(w, "and %d more of %s\n", more, countOf(q.KeysTotal, "tenant"))
	}
}

func printStreams(w io.Writer, streams []api.StreamUsage) {
	if len(streams) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable(w, "STREAM", "USED", "SIZE", "FULL", "SETTING")
	for _, s := range streams {
		size, full := "no limit", "-"
		if s.MaxBytes > 0 {
			size, full = formatSize(s.MaxBytes), fmt.Sprintf("%d%%", 100*s.Bytes/s.MaxBytes)
		}
		t.row(s.Name, formatSize(s.Bytes), size, full, s.Setting)
	}
	t.flush()
}

func printSchedules(w io.Writer, q *api.QueueStatus) {
	if q.APISchedules > 0 {
		fmt.Fprintf(w, "\nschedules set through the API: %d; fairlead schedules list %s shows them\n", q.APISchedules, q.Name)
	}
	if len(q.Schedules) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable(w, "SCHEDULE", "NEXT")
	for _, s := range q.Schedules {
		next := s.Next.UTC().Format("2006-01-02 15:04:05Z")
		if s.Paused {
			next = "paused"
		}
		t.row(s.Name, next)
	}
	t.flush()
}

// maxControls is the maximum number of paused tenants, and of weight overrides, that the text output lists. The JSON
// output lists all of them.
const maxControls = 20

// printKeyControls prints the tenants that an operator has paused or given a weight, including tenants that have no
// jobs.
func printKeyControls(w io.Writer, q *api.QueueStatus) {
	paused, weights := q.Controls.PausedKeys, q.Controls.Weights
	if len(paused)+len(weights) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable(w, "SET BY OPERATORS", "TENANT", "")
	for i := range paused[:min(len(paused), maxControls)] {
		t.row("paused", keyName(paused[i].Key), strings.TrimPrefix(formatSetBy(paused[i].Said), ", "))
	}
	for i := range weights[:min(len(weights), maxControls)] {
		t.row(fmt.Sprint("weight ", weights[i].Weight), keyName(weights[i].Key), strings.TrimPrefix(formatSetBy(weights[i].Said), ", "))
	}
	t.flush()
	if more := max(len(paused)-maxControls, 0) + max(len(weights)-maxControls, 0); more > 0 {
		fmt.Fprintf(w, "and %d more\n", more)
	}
}

// formatSetBy returns ", through agent A at TIME, by USER: REASON" for a setting that an operator made. It leaves out
// what is unknown.
func formatSetBy(s api.Said) string {
	if s.Agent == "" {
		return ""
	}
	text := ", through agent " + printable(s.Agent) + " at " + s.At.UTC().Format("2006-01-02 15:04:05Z")
	if s.By != "" {
		text += ", by " + printable(s.By)
	}
	if s.Reason != "" {
		text += ": " + printable(s.Reason)
	}
	return text
}

// keyName returns the display name of a tenant: its key, or "(unkeyed)" for the empty key.
func keyName(key string) string { return plain.Key(key) }
