package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
)

func (a *app) storeAcceptLossCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "accept-loss --config FILE",
		Short: "Stop the agents from reporting that NATS has lost its data",
		Long: `Stop all agents from reporting that NATS has lost its data. Run this command once you have decided
to continue without the lost jobs. It deletes nothing, and a later loss is reported again.

On an external server, the command needs the NATS user of "fairlead setup". With an embedded server,
run it as the agent's user. The agents can keep running.`,
		Example: `  fairlead store accept-loss --config fairlead.yaml`,
		Args:    cobra.NoArgs,
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	command.RunE = func(command *cobra.Command, _ []string) error {
		cfg, err := a.loadConfig(*path)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(command.Context(), time.Minute)
		defer cancel()
		if err := agent.AcceptLoss(ctx, cfg); err != nil {
			return err
		}
		_, err = fmt.Fprintln(a.stdout, "the loss is accepted; the agents stop reporting it within a few seconds")
		return err
	}
	return command
}
