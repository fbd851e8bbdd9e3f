package command

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/natsserver"
)

func (a *app) natsServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "nats-server [FLAG...]",
		Short: "Run the built-in NATS server without an agent",
		Long: `Run the built-in NATS server without an agent. It accepts the same flags, configuration file and
signals as nats-server. Both programs store their data in the same format, so you can switch between
them.

In a package or an image of Fairlead, this server is patched. It loses no job after a failed sync,
does not bring back deleted jobs, and syncs concurrent writes together. Use it as a single external
server. See docs/nats.md.

--signal sends a signal to this server or to a standard nats-server, and never to an agent. With
--test_reload, the exit code is 3 if the new configuration needs a restart, and 1 if either
configuration is not valid.`,
		Example: `  fairlead nats-server -c /etc/nats/nats.conf
  fairlead nats-server -c /etc/nats/nats.conf -t  # only check the file`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		RunE:                  a.runNATSServer,
	}
}

func (a *app) runNATSServer(command *cobra.Command, args []string) error {
	err := natsserver.Run(args, a.stdout, func() { _ = command.Help() })
	if failure, ok := errors.AsType[*natsserver.ExitError](err); ok {
		return &exitError{code: failure.Code, err: err}
	} else if err != nil {
		return usageError(err)
	}
	return nil
}
