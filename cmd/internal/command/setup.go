package command

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/config"
)

func (a *app) setupCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "setup --config FILE",
		Short: "Create or update Fairlead's streams and key-value bucket in NATS",
		Long: `Create or update the NATS streams that your configuration needs. The command also creates the
key-value bucket in which the agents keep their shared state. You can safely run the command again.
Agents can then run with --no-setup, and need no permission to create streams.

If a queue had unfinished jobs and its stream has disappeared, the command does not create a new
stream, because you may want to restore those jobs first. To create the stream anyway, pass
--recreate with the queue's name. If the old stream's files still exist, NATS loads the jobs that it
can read from them. The command never empties an existing stream.`,
		Example: `  fairlead setup --config fairlead.yaml
  fairlead setup --config fairlead.yaml --recreate orders`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	recreate := command.Flags().StringSlice("recreate", nil, "create a new stream for this `QUEUE`, even if its lost stream held unfinished jobs; can be repeated")
	timeout := time.Minute
	addDurationFlag(command, &timeout, "timeout", time.Millisecond, "time limit for the setup")
	command.RunE = func(command *cobra.Command, _ []string) error {
		cfg, err := a.loadConfig(*path)
		if err != nil {
			return err
		}
		for _, name := range *recreate {
			if !slices.ContainsFunc(cfg.Queues, func(q config.Queue) bool { return q.Name == name }) {
				return usagef("--recreate names an unknown queue: %s has no queue %q", *path, name)
			}
		}
		if cfg.NATS.Embedded != nil && len(*recreate) == 0 {
			return usagef(`%s uses an embedded server, which the agent sets up itself: run "fairlead setup" only for an external server (nats.url)`, *path)
		}
		ctx, cancel := context.WithTimeout(command.Context(), timeout)
		defer cancel()
		if err := a.agents.setup(ctx, cfg, a.logger(cfg.Log), *recreate); err != nil {
			return err
		}
		_, err = fmt.Fprintf(a.stdout, "%s: %s set up\n", *path, countOf(len(cfg.Queues), "queue"))
		return err
	}
	return command
}
