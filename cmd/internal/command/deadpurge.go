package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// deadPurgePageSize is how many dead letters one call of a filtered purge deletes.
const deadPurgePageSize = 1000

func (a *app) deadPurgeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "purge QUEUE [SEQ... | filters]",
		Short: "Delete some or all dead letters of a queue",
		Long: `Delete dead letters, selected either by sequence number (SEQ) or by filters. A dead letter must
match all of the filters that you give. If you give no SEQ and no filter, all dead letters of the
queue are deleted. If the agent is too old to support one of your filters, the command fails and
deletes nothing.`,
		Example: `  fairlead dead purge orders
  fairlead dead purge orders --key acme
  fairlead dead purge orders --until 7d --error "no such customer"
  fairlead dead purge orders 1796000000000017`,
		Args: cobra.MinimumNArgs(1),
	}
	yes := command.Flags().Bool("yes", false, "do not ask for confirmation; the command never asks if stdin is not a terminal")
	filter := addDeadFilter(command)
	command.RunE = a.addAdminFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		p := deadPurge{client: c, queue: args[0], filter: filter()}
		var err error
		switch p.seqs, err = parseSequences(args[1:]); {
		case err != nil:
			return err
		case command.Flags().Changed("id") && p.filter.ID == "", command.Flags().Changed("reason") && p.filter.Reason == "":
			return usagef("--id and --reason cannot be empty: give a value, or leave the flag out")
		case len(p.seqs) > 0 && p.filter != api.DeadQuery{}:
			return usagef("select dead letters either by SEQ, or with --key and other filters")
		}
		if !*yes && isTerminal(a.stdin) {
			which, err := p.describe(ctx)
			if err != nil {
				return explainOlderAgent(err)
			}
			if !confirm(a.stdin, a.stderr, "Delete "+which+" of queue "+p.queue+" permanently?") {
				return errNotConfirmed
			}
		}
		n, err := p.run(ctx)
		if err != nil {
			return explainOlderAgent(err)
		}
		return writeJSONLine(a.stdout, api.DeadPurged{Purged: n})
	})
	return command
}

// deadPurge is one run of dead purge. It has sequences or a filter, or neither.
type deadPurge struct {
	client *client.Client
	queue  string
	seqs   []uint64
	filter api.DeadQuery
}

// hasFilter reports whether the purge has a filter other than the tenant.
func (p *deadPurge) hasFilter() bool { return p.filter != api.DeadQuery{Key: p.filter.Key} }

// describe says what the purge would delete. If it counts dead letters, it also spares those that die while the operator decides.
func (p *deadPurge) describe(ctx context.Context) (string, error) {
	switch {
	case len(p.seqs) > 0:
		return countOf(len(p.seqs), "dead letter"), nil
	case p.hasFilter():
		if now := time.Now(); p.filter.Since.Before(now) && (p.filter.Until.IsZero() || p.filter.Until.After(now)) {
			p.filter.Until = now
		}
		ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
		defer cancel()
		summary, err := p.client.DeadSummary(ctx, p.queue, p.filter)
		if err != nil {
			return "", err
		}
		return countOf(int(summary.Matched), "matching dead letter"), nil
	case p.filter.Key != nil:
		return "all dead letters of tenant " + quote(*p.filter.Key), nil
	}
	return "all dead letters", nil
}

// run deletes the dead letters, and returns how many.
func (p *deadPurge) run(ctx context.Context) (uint64, error) {
	if p.hasFilter() {
		return p.runInPages(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errAgentTimeout)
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

func (p *deadPurge) runInPages(ctx context.Context) (total uint64, _ error) {
	q := p.filter
	q.Max = deadPurgePageSize
	for {
		call, cancel := context.WithTimeoutCause(ctx, purgeTimeout, errAgentTimeout)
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
