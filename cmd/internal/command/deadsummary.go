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
	filter := addDeadFilter(command)
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.DeadSummary, error) {
		q := filter()
		q.Max = *limit
		summary, err := c.DeadSummary(ctx, args[0], q)
		return summary, explainOlderAgent(err)
	}, printDeadSummary)
	return command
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
