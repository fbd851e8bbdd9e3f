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
		Long: `Run the built-in NATS server without an agent. It takes the flags, the configuration file and the
signals of nats-server, and each of the two opens the other's store.

In a package or an image of Fairlead, this server is patched. It loses no job after a failed sync,
keeps removed jobs removed, and lets waiting writes share one sync. Use it as a single external
server. See docs/nats.md.

--signal reaches this server or a stock one, and never an agent. With --test_reload, the exit code is
3 if the new file needs a restart, and 1 if a file is not valid.`,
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
