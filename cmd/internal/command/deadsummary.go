package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) deadSummaryCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "summary QUEUE",
		Short: "Group a queue's dead letters by kind and error",
		Long: `Group a queue's dead letters by job kind and error message. The kind is a label that you set when
you publish a job. Only the first line of each job's last error is compared, without its numbers and
ids. If those differ within a group, they are shown as <*>. The largest group comes first.

The output shows an id for each group. To retry one group, run "fairlead dead retry QUEUE
--group ID". The "dead list" and "dead purge" commands also accept --group.`,
		Example: `  fairlead dead summary orders
  fairlead dead summary orders --since 2h --key acme -o json`,
		Args: cobra.ExactArgs(1),
	}
	limit := addNumberFlag(command, "max", 100, math.MaxInt, "maximum number of groups, up to 1000")
	output, filter := addOutputFlag(command, "table", "json"), addFilters(command)
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		q := filter.dead()
		q.Max = *limit
		summary, err := summarizeDead(ctx, c, args[0], q)
		if err != nil {
			return err
		}
		a.warnUnsearched(summary.Unsearched)
		return printResult(a, output, summary, printDeadSummary)
	})
	return command
}

func summarizeDead(ctx context.Context, c *client.Client, queue string, q api.DeadQuery) (*api.DeadSummary, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeoutFor(q), errAgentTimeout)
	defer cancel()
	return c.DeadSummary(ctx, queue, q)
}

// timeoutFor returns the timeout of a request that reads dead letters. A search reads each of their payloads.
func timeoutFor(q api.DeadQuery) time.Duration {
	if q.Contains != "" {
		return indexTimeout
	}
	return requestTimeout
}

// countDead counts the dead letters that q selects, for a confirmation. It also caps q at the current time, so that jobs
// that fail while the question is open are left alone.
func countDead(ctx context.Context, c *client.Client, queue string, q *api.DeadQuery) (*api.DeadSummary, error) {
	if now := time.Now(); q.Since.Before(now) && (q.Until.IsZero() || q.Until.After(now)) {
		q.Until = now
	}
	return summarizeDead(ctx, c, queue, *q)
}

func printDeadSummary(w io.Writer, summary *api.DeadSummary) {
	t := newJobTable(w, summary.Groups, func(g *api.DeadGroup) string { return g.Kind }, "GROUP", "COUNT", "KIND", "TENANTS", "FIRST", "LAST", "ERROR")
	unlisted := summary.Matched
	for i := range summary.Groups {
		g := &summary.Groups[i]
		t.row(g.ID, g.Count, cmp.Or(g.Kind, "-"), groupTenants(g), g.FirstAt.Format(time.RFC3339), g.LastAt.Format(time.RFC3339),
			cmp.Or(truncate(cmp.Or(g.Pattern, g.Error), 120), "-"))
		unlisted -= g.Count
	}
	t.flush()
	if more := summary.GroupsTotal - len(summary.Groups); more > 0 {
		fmt.Fprintf(w, "and %s in %s\n", countOf(int(unlisted), "dead letter"), countOf(more, "more group"))
	}
}

// groupTenants formats the number of tenants in a group of dead letters, with some of their names: "5 (acme, globex,
// initech, …)".
func groupTenants(g *api.DeadGroup) string {
	var names []string
	for _, key := range g.Keys {
		names = append(names, truncate(keyName(key), 16))
	}
	if g.Tenants > len(names) {
		names = append(names, "…")
	}
	return fmt.Sprintf("%d (%s)", g.Tenants, strings.Join(names, ", "))
}
