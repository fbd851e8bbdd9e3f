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
		Short: "Make the streams and the bucket, with an identity that may",
		Long: `Make the streams and the bucket of a configuration file, with an identity that may. Agents that are started with
"run --no-setup" then need no such right. It can be repeated: what is there already is brought to the file's definition.

If a queue's stream is missing while its journal knows of unfinished jobs, neither setup nor an agent creates it. With --recreate,
setup does: the queue goes on with the jobs that NATS can still load from its disk, or with none. No existing stream is emptied.`,
		Example: `  fairlead setup --config fairlead.yaml
  fairlead setup --config fairlead.yaml --recreate orders`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "", "the file")
	recreate := command.Flags().StringSlice("recreate", nil, "create the missing stream of this `QUEUE` although it had unfinished jobs; can be repeated")
	timeout := time.Minute
	addSpanFlag(command, &timeout, "timeout", time.Millisecond, "how long it may take")
	command.RunE = func(command *cobra.Command, _ []string) error {
		cfg, err := a.loadConfig(*path)
		if err != nil {
			return err
		}
		for _, name := range *recreate {
			if !slices.ContainsFunc(cfg.Queues, func(q config.Queue) bool { return q.Name == name }) {
				return usagef("--recreate: %s has no queue %q", *path, name)
			}
		}
		if cfg.NATS.Embedded != nil && len(*recreate) == 0 {
			return usagef("%s has an embedded server, which the agent sets up itself: setup is for a server of its own (nats.url)", *path)
		}
		ctx, cancel := context.WithTimeout(command.Context(), timeout)
		defer cancel()
		if err := a.agents.setup(ctx, cfg, a.logger(cfg.Log), *recreate); err != nil {
			return err
		}
		_, err = fmt.Fprintf(a.out, "%s: %s set up\n", *path, count(len(cfg.Queues), "queue"))
		return err
	}
	return command
}
