package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) snoozeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "snooze TOKEN --delay DURATION",
		Short: "Postpone a pulled job without using an attempt",
		Long: `Return a pulled job to its queue, and run it again after --delay. TOKEN is the token that "fairlead
pull" printed for the job. A snooze does not count as an attempt.

With --scope key, the command also postpones all other jobs of the same tenant in that queue. Use
this option when an external API rate-limits one tenant (HTTP 429). With --scope queue, the jobs of
all tenants are postponed.`,
		Example: `  fairlead snooze "$(fairlead pull default | jq -r .token)" --delay 30s --scope key`,
		Args:    cobra.ExactArgs(1),
	}
	var delay time.Duration
	s := api.Settlement{Result: api.Snooze}
	addDurationFlag(command, &delay, "delay", anyDelay, "how long the job waits")
	command.Flags().StringVar(&s.Scope, "scope", api.ScopeJob, "what to snooze: job, key (the job's whole tenant) or queue")
	command.Flags().StringVar(&s.Reason, "reason", "", "the reason for the snooze")
	command.RunE = a.addSocketFlag(command).withClient(func(ctx context.Context, c *client.Client, args []string) error {
		if !command.Flags().Changed("delay") {
			return usagef("give the length of the snooze, for example --delay 30s")
		}
		s.Token, s.Delay = args[0], max(delay, 0).String()
		results, err := c.Settle(ctx, []api.Settlement{s})
		if err != nil {
			return err
		}
		if status := results[0].Status; status != api.StatusOK {
			return fmt.Errorf("the snooze was not confirmed: the agent answered %s", status)
		}
		return nil
	})
	return command
}
