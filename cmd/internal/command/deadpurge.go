package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// deadPurgePageSize is the maximum number of dead letters that a filtered purge deletes in one request.
const deadPurgePageSize = 1000

func (a *app) deadPurgeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "purge QUEUE [SEQ... | filters]",
		Short: "Delete some or all dead letters of a queue",
		Long: `Delete dead letters, selected either by sequence number (SEQ) or by filters. A dead letter must
match all of the filters that you give. If you give no SEQ and no filter, all dead letters of the
queue are deleted.

If there is no capacity for more dead letters, failed jobs stay in their queue. The command deletes
those jobs too, unless you select by SEQ, --id or --until. If the command shows a count first, it
deletes only what it has counted.`,
		Example: `  fairlead dead purge orders
  fairlead dead purge orders --key acme
  fairlead dead purge orders --until 7d --error "no such customer"
  fairlead dead purge orders 1796000000000017`,
		Args: cobra.MinimumNArgs(1),
	}
	yes := addPurgeYesFlag(command)
	filter := addFilters(command)
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		p := deadPurge{client: c, queue: args[0], filter: filter.dead()}
		err := filter.checkNoneEmpty()
		if err != nil {
			return err
		}
		switch p.seqs, err = parseSequences(args[1:]); {
		case err != nil:
			return err
		case len(p.seqs) > 0 && p.filter != api.DeadQuery{}:
			return usagef("select dead letters either by SEQ, or with --key and other filters")
		}
		if p.filter.Key, err = tenantOfDeadLetter(ctx, c, p.queue, p.filter); err != nil {
			return err
		}
		if ask := !*yes && isTerminal(a.stdin); ask || p.filter.Contains != "" {
			which, err := p.describe(ctx)
			if err != nil {
				return err
			}
			a.warnUnsearched(p.unsearched)
			if !ask {
				a.warnf("deleting %s", which)
			} else if !a.confirmPurge("Delete " + which + " of queue " + p.queue + " permanently?") {
				return errNotConfirmed
			}
		}
		n, err := p.run(ctx)
		if err != nil {
			return err
		}
		return writeJSONLine(a.stdout, api.DeadPurged{Purged: n})
	})
	return command
}

// deadPurge holds the arguments of one "dead purge" command. At most one of seqs and filter is set. If neither is, all
// of the queue's dead letters are deleted.
type deadPurge struct {
	client *client.Client
	queue  string
	seqs   []uint64
	filter api.DeadQuery

	unsearched int // set by describe
}

// hasFilter reports whether the purge filters by anything other than the tenant.
func (p *deadPurge) hasFilter() bool { return p.filter != api.DeadQuery{Key: p.filter.Key} }

// describe returns a phrase for the confirmation prompt, such as "3 matching dead letters".
func (p *deadPurge) describe(ctx context.Context) (string, error) {
	switch {
	case len(p.seqs) > 0:
		return countOf(len(p.seqs), "dead letter"), nil
	case p.hasFilter():
		summary, err := countDead(ctx, p.client, p.queue, &p.filter)
		if err != nil {
			return "", err
		}
		p.unsearched = summary.Unsearched
		return countOf(int(summary.Matched), "matching dead letter"), nil
	case p.filter.Key != nil:
		return "all dead letters of tenant " + quote(*p.filter.Key), nil
	}
	return "all dead letters", nil
}

// run deletes the selected dead letters, and returns the number deleted.
func (p *deadPurge) run(ctx context.Context) (uint64, error) {
	if p.hasFilter() {
		return p.runInPages(ctx)
	}
	timeout := requestTimeout
	if len(p.seqs) == 0 { // many failed jobs may follow the dead letters
		timeout = indexTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errAgentTimeout)
	defer cancel()
	switch {
	case p.filter.Key != nil:
		return p.client.PurgeDeadOf(ctx, p.queue, *p.filter.Key)
	case len(p.seqs) == 0:
		return p.client.PurgeDead(ctx, p.queue)
	}
	for _, seq := range p.seqs {
		if err := p.client.DropDead(ctx, p.queue, seq); err != nil {
			return 0, err
		}
	}
	return uint64(len(p.seqs)), nil
}

// runInPages deletes the dead letters that match the filter, one page per request, and returns the number deleted.
func (p *deadPurge) runInPages(ctx context.Context) (total uint64, _ error) {
	q := p.filter
	q.Max = deadPurgePageSize
	for {
		call, cancel := context.WithTimeoutCause(ctx, max(purgeTimeout, timeoutFor(q)), errAgentTimeout)
		page, err := p.client.PurgeDeadMatching(call, p.queue, q)
		cancel()
		if err != nil && total > 0 {
			return total, fmt.Errorf("%w; %s deleted before the error", err, countOf(int(total), "dead letter"))
		}
		if err != nil {
			return 0, err
		}
		total += page.Purged
		if page.Next == "" {
			return total, nil
		}
		q.After = page.Next
	}
}
