package command

import (
	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/natsserver"
)

func (a *app) natsServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "nats-server [FLAG...]",
		Short: "Run the built-in NATS server without an agent",
		Long: `Run the built-in NATS server without an agent. It takes the flags, the configuration file and the
signals of nats-server, and each of the two opens the other's store.

In a package or an image of Fairlead, this server is patched. Waiting writes share one sync, deleted
messages do not return after two kills, and a flood of due jobs does not stall it. Use it as a
single external server.`,
		Example: `  fairlead nats-server -c /etc/nats/nats.conf
  fairlead nats-server -c /etc/nats/nats.conf -t  # only check the file`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		RunE:                  a.runNATSServer,
	}
}

func (a *app) runNATSServer(command *cobra.Command, args []string) error {
	if err := natsserver.Run(args, a.stdout, func() { _ = command.Help() }); err != nil {
		return usageError(err)
	}
	return nil
}
