package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

const (
	// purgeBatchSize is the maximum number of jobs that one request removes. Small batches let the command show
	// progress and react quickly to Ctrl-C.
	purgeBatchSize = 2000
	// purgeTimeout is the timeout for each request of a purge.
	purgeTimeout = 2 * time.Minute
)

// errNotConfirmed is returned when the user declines the confirmation prompt of a destructive command.
var errNotConfirmed = errors.New("nothing was removed")

func (a *app) purgeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Delete the waiting jobs of a queue, a tenant or a kind",
		Long: `Delete the waiting and retrying jobs of a queue or of one tenant, on all priority levels. A purge
cannot be undone. Running jobs, delayed jobs and dead letters are not deleted. Jobs that are
published after the purge starts are not deleted either.

With --kind, only jobs of that kind are deleted.`,
		Example: `  fairlead purge orders
  fairlead purge orders --key acme --yes
  fairlead purge orders --kind send-invoice
  fairlead purge orders --key '' --yes        # the jobs without a tenant`,
		Args: cobra.ExactArgs(1),
	}
	socket, output, key := a.addAdminFlag(command), addOutputFlag(command, "table", "json"), addKeyFlag(command)
	kindFilter := addKindFilter(command)
	yes := addPurgeYesFlag(command)
	command.ValidArgsFunction = completeQueue(socket)
	command.RunE = socket.withClient(func(ctx context.Context, c *client.Client, args []string) error {
		kind, err := kindFilter()
		if err != nil {
			return err
		}
		r := client.PurgeRequest{Queue: args[0], Key: key(), Kind: kind, Max: batchSizeFor(kind)}
		before, err := readQueueToPurge(ctx, c, r.Queue)
		if err != nil {
			return err
		}
		waiting := countWaiting(before, r.Key)
		if kind != nil {
			waiting = -1 // the leader does not count waiting jobs by kind
		}
		if !*yes && isTerminal(a.stdin) && !a.confirmPurge(purgeQuestion(r, waiting)) {
			return errNotConfirmed
		}
		sum, err := a.purgeAll(ctx, c, r, waiting)
		if err != nil {
			return err
		}
		if hasDelayedJobs(before) { // their number changes during a purge, and is not known by tenant or kind
			a.warnf(`queue %[1]s has delayed jobs, which a purge leaves: see them with "fairlead delayed list %[1]s", `+
				`and remove them with "fairlead delayed cancel %[1]s HANDLE"`, r.Queue)
		}
		return printResult(a, output, sum, func(w io.Writer, p *api.Purged) {
			fmt.Fprintf(w, "%s: %s removed\n", describeSelection(r.Queue, r.Key, r.Kind), countOf(p.Removed, "job"))
		})
	})
	return command
}

// readQueueToPurge returns the status of a queue, with as many tenants as the agent lists.
func readQueueToPurge(ctx context.Context, c *client.Client, queue string) (*api.QueueStatus, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
	defer cancel()
	return c.Queue(ctx, queue, 1000)
}

// hasDelayedJobs reports whether q has jobs that have not entered it yet. A status counts retrying jobs as delayed too.
func hasDelayedJobs(q *api.QueueStatus) bool {
	return slices.ContainsFunc(q.LevelStats, func(level api.LevelStat) bool { return level.Delayed > level.Retrying })
}

// countWaiting estimates how many jobs a purge will remove from q, or from one tenant if key is not nil. These are
// the waiting and the retrying jobs. It returns -1 if the number is unknown.
func countWaiting(q *api.QueueStatus, key *string) int64 {
	if key == nil {
		count := q.Waiting
		for _, level := range q.LevelStats {
			count += level.Retrying
		}
		return int64(count)
	}
	for _, k := range q.Keys {
		if k.Key == *key {
			return int64(k.Waiting + k.Retrying)
		}
	}
	if q.KeysTotal > len(q.Keys) {
		return -1
	}
	return 0
}

// describeSelection names a queue, and the tenant and kind unless they are nil.
func describeSelection(queue string, key, kind *string) string {
	if kind != nil {
		return "kind " + printable(*kind) + " of " + describeTarget(queue, key)
	}
	return describeTarget(queue, key)
}

func purgeQuestion(r client.PurgeRequest, waiting int64) string {
	what := "all waiting jobs"
	if waiting >= 0 {
		what = "the " + countOf(int(waiting), "waiting job")
	}
	return fmt.Sprintf("Remove %s of %s permanently?", what, describeSelection(r.Queue, r.Key, r.Kind))
}

// addYesFlag adds --yes to a command that goes ahead without a confirmation if it cannot ask for one.
func addYesFlag(command *cobra.Command) *bool {
	return command.Flags().Bool("yes", false, "do not ask for confirmation; the command never asks if stdin or stderr is not a terminal")
}

// addPurgeYesFlag is like addYesFlag, for a command that asks with confirmPurge.
func addPurgeYesFlag(command *cobra.Command) *bool {
	return command.Flags().Bool("yes", false, "do not ask for confirmation; the command never asks if stdin is not a terminal")
}

// confirmPurge is like confirm, for a stdin that is a terminal. It asks on that terminal even if stderr is redirected,
// because a pipe into "tee" must not turn the question off.
func (a *app) confirmPurge(question string) bool {
	if terminal, ok := a.stdin.(*os.File); ok && !isTerminal(a.stderr) {
		if _, err := terminal.Write(nil); err == nil {
			return confirm(a.stdin, terminal, question)
		}
		// After "</dev/tty", stdin is open only for reading.
		if screen, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0); err == nil {
			defer screen.Close()
			return confirm(a.stdin, screen, question)
		}
	}
	return confirm(a.stdin, a.stderr, question)
}

// canAsk reports whether somebody can see a question and answer it. A script whose output goes to a file may still have
// a terminal as its stdin.
func (a *app) canAsk() bool { return isTerminal(a.stdin) && isTerminal(a.stderr) }

// confirm prints question to out, and reads a line from in. It returns true only if the answer is "y" or "yes", in any
// case.
func confirm(in io.Reader, out io.Writer, question string) bool {
	fmt.Fprint(out, question+" [y/N] ")
	line, _ := bufio.NewReader(in).ReadString('\n')
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return true
	}
	return false
}

// purgeAll repeats the purge request r until no jobs remain, and returns the totals. waiting is the expected number of
// jobs, for the progress bar.
func (a *app) purgeAll(ctx context.Context, c *client.Client, r client.PurgeRequest, waiting int64) (*api.Purged, error) {
	bar := a.newProgressBar(waiting, "removing")
	defer func() { _ = bar.Finish() }()
	sum := &api.Purged{Queue: r.Queue, Key: r.Key}
	for {
		callCtx, cancel := context.WithTimeoutCause(ctx, purgeTimeout, errAgentTimeout)
		got, err := c.Purge(callCtx, r)
		cancel()
		if err != nil {
			if sum.Removed > 0 {
				err = fmt.Errorf("%w; %s removed before the error", err, countOf(sum.Removed, "job"))
			}
			return nil, err
		}
		sum.Removed, sum.Until, sum.Kind = sum.Removed+got.Removed, got.Until, got.Kind
		_ = bar.Set64(min(int64(sum.Removed), max(waiting, 0)))
		if !got.More {
			return sum, nil
		}
		r.Until = got.Until
	}
}
