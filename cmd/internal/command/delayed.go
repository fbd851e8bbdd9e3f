package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) delayedCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delayed list|cancel QUEUE",
		Short: "List or cancel delayed jobs",
		Long: `List or cancel the delayed jobs of QUEUE. Each delayed job has an identifier called a handle, which
you need to cancel the job. The "publish --delay" and "delayed list" commands print each job's
handle. Once a job has entered its queue, you can no longer cancel it by its handle.`,
		Example: `  fairlead delayed list orders
  fairlead delayed list orders --max 1000 -o json | jq -r '.delayed[].handle'
  fairlead delayed cancel orders 0o5ji9wo9m8-9f3c2a7be104`,
	}
	command.AddCommand(a.delayedListCommand(), a.delayedCancelCommand())
	return command
}

func (a *app) delayedListCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "list QUEUE",
		Short: "List delayed jobs, the earliest first",
		Example: `  fairlead delayed list orders
  fairlead delayed list orders --max 5 -o json`,
		Args: cobra.ExactArgs(1),
	}
	limit := addNumberFlag(command, "max", 100, math.MaxInt, "maximum number of jobs")
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.DelayedList, error) {
		return c.Delayed(ctx, args[0], *limit)
	}, printDelayed)
	return command
}

func printDelayed(w io.Writer, list *api.DelayedList) {
	heads := []any{"HANDLE", "AT", "IN", "LEVEL", "TENANT", "ID", "KIND", "SIZE", "RETRY"}
	noKinds := emptyColumn(list.Delayed, func(d *api.Delayed) string { return d.Kind }, "KIND", heads)
	noRetries := emptyColumn(list.Delayed, formatRetry, "RETRY", heads)
	t := newTableWithout(w, append(noKinds, noRetries...), heads)
	for i := range list.Delayed {
		d := &list.Delayed[i]
		in := formatSeconds(time.Until(d.At).Seconds())
		if d.Due {
			in = "due"
		}
		t.row(d.Handle, d.At.Format(time.RFC3339), in, d.Priority, keyName(d.Key), d.ID, d.Kind, formatSize(uint64(max(d.Bytes, 0))), cmp.Or(formatRetry(d), "-"))
	}
	t.flush()
	if more := list.Total - uint64(len(list.Delayed)); more > 0 && list.Total > more {
		fmt.Fprintf(w, "and %d more of %d\n", more, list.Total)
	}
	if noRetries == nil {
		fmt.Fprintln(w, "to see the errors that caused the retries, run fairlead jobs with --state delayed --retries")
	}
}

// formatRetry returns "yes" for a framework's retry, and "" for any other delayed job.
func formatRetry(d *api.Delayed) string {
	if d.Retry {
		return "yes"
	}
	return ""
}

// cancelledHandles is the JSON output of "fairlead delayed cancel".
type cancelledHandles struct {
	Cancelled []string `json:"cancelled"`
}

func (a *app) delayedCancelCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "cancel QUEUE HANDLE…",
		Short:   "Cancel delayed jobs before they enter their queue",
		Example: `  fairlead delayed cancel orders 0o5ji9wo9m8-9f3c2a7be104`,
		Args:    cobra.MinimumNArgs(2),
	}
	output := addOutputFlag(command, "table", "json")
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		done := cancelledHandles{[]string{}}
		var failed error
		for _, handle := range args[1:] {
			ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
			err := c.CancelDelayed(ctx, args[0], handle)
			cancel()
			var apiErr *api.Error
			switch {
			case err == nil:
				done.Cancelled = append(done.Cancelled, handle)
			case len(args) > 2 && errors.As(err, &apiErr) && apiErr.Code == api.CodeUnknownHandle:
				a.warnf("%s: %s", printable(handle), printable(apiErr.Message))
				failed = errReported
			default:
				return err
			}
		}
		return errors.Join(printResult(a, output, done, func(w io.Writer, d cancelledHandles) {
			for _, handle := range d.Cancelled {
				fmt.Fprintln(w, "cancelled "+printable(handle))
			}
		}), failed)
	})
	return command
}
