package command

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

func (a *app) schedulesPauseCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "pause QUEUE NAME",
		Short: "Keep one schedule from publishing jobs",
		Long: `Pause one schedule, whether it was set by code or in the configuration file. The pause reaches all
agents within a second. It lasts through restarts and deploys, until you resume or delete the
schedule. Jobs that the schedule has already published still run, and "schedules run" still works.

The pause stores your login name and --reason. "schedules list" and the dashboard show them.`,
		Example: `  fairlead schedules pause reports weekly --key acme --reason 'the totals are wrong'`,
		Args:    cobra.ExactArgs(2),
	}
	key := command.Flags().String("key", "", "the schedule's tenant")
	reason := command.Flags().String("reason", "", "why the schedule is paused, for other operators to read")
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.Paused, error) {
		done, err := c.PauseSchedule(ctx, args[0], args[1], *key, *reason)
		return done, err
	}, func(w io.Writer, p *api.Paused) { fmt.Fprintf(w, "schedule %s is paused\n", printable(p.Schedule)) })
	return command
}

func (a *app) schedulesResumeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "resume QUEUE NAME",
		Short: "Resume a paused schedule",
		Long: `Resume a paused schedule. It publishes its next job at the next scheduled time. The jobs that it
missed are not published.`,
		Example: `  fairlead schedules resume reports weekly --key acme`,
		Args:    cobra.ExactArgs(2),
	}
	key := command.Flags().String("key", "", "the schedule's tenant")
	setQuery(a, command, a.addAdminFlag(command), func(ctx context.Context, c *client.Client, args []string) (*api.Paused, error) {
		done, err := c.ResumeSchedule(ctx, args[0], args[1], *key)
		return done, err
	}, func(w io.Writer, p *api.Paused) { fmt.Fprintf(w, "schedule %s is resumed\n", printable(p.Schedule)) })
	return command
}

// describeSchedulePause says who has paused a schedule, when and why. It returns "" if the schedule is not paused.
func describeSchedulePause(s *api.Schedule) string {
	switch {
	case s.Paused == nil:
		return ""
	case s.Missing:
		return "paused" + formatSetBy(*s.Paused) + "; the schedule no longer exists, and \"schedules resume\" removes the pause"
	}
	return "paused" + formatSetBy(*s.Paused)
}

func formatNextTick(s *api.Schedule) string {
	if s.Paused != nil {
		return "paused"
	}
	return formatTick(s.NextAt)
}
