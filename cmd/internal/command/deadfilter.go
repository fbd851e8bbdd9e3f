package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// addDeadFilter adds the flags that select dead letters.
func addDeadFilter(command *cobra.Command) func() api.DeadQuery {
	key := addKeyFlag(command)
	id := command.Flags().String("id", "", "only this id; without --key, in every tenant")
	reason := command.Flags().String("reason", "", "only this reason, such as max_attempts, rejected or evicted")
	var kind string
	addKindFlag(command, &kind)
	return func() api.DeadQuery { return api.DeadQuery{ID: *id, Key: key(), Reason: *reason, Kind: kind} }
}

// oneDeadLetter returns the sequence of the dead letter that a command line names: of one tenant's with an id, the latest.
func oneDeadLetter(ctx context.Context, c *client.Client, args []string, q api.DeadQuery) (uint64, error) {
	seqs, err := sequences(args[1:])
	switch {
	case err != nil:
		return 0, err
	case len(seqs) == 1 && q == api.DeadQuery{}:
		return seqs[0], nil
	case len(seqs) > 0 || q.ID == "":
		return 0, usagef("say which: either the SEQ of a dead letter, or --id with --key")
	}
	var latest *api.DeadLetter
	for more := true; more; more = q.After != "" {
		list, err := c.DeadPage(ctx, args[0], q)
		if err != nil {
			return 0, err
		}
		for i := range list.Dead {
			if latest != nil && latest.Key != list.Dead[i].Key {
				return 0, usagef("several tenants have a dead letter with the id %s: name one with --key", quote(q.ID))
			}
			latest = &list.Dead[i]
		}
		q.After = list.Next
	}
	if latest == nil {
		return 0, fmt.Errorf("queue %s has no such dead letter with the id %s: fairlead dead list shows what there is", args[0], quote(q.ID))
	}
	return latest.Seq, nil
}
