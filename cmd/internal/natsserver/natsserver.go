// Package natsserver runs the NATS server that is built into the binary as a program of its own. Unlike an agent's
// embedded server, it has nats-server's flags, configuration file, log and signals.
package natsserver

import (
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/nats-io/nats-server/v2/server"
)

// Run runs a server with nats-server's flags in args, and blocks until it has shut down. The server handles the process's
// signals, and exits the process if it cannot start. For a flag that only asks something, Run writes the answer to out
// and returns. help is called for --help. An error means that the flags or the configuration file are not valid.
func Run(args []string, out io.Writer, help func()) error {
	flags := flag.NewFlagSet("nats-server", flag.ContinueOnError)
	flags.SetOutput(io.Discard) // the error says enough
	version := func() { fmt.Fprintln(out, "nats-server: v"+server.VERSION) }
	o, err := server.ConfigureOptions(flags, args, version, help, server.PrintTLSHelpAndDie)
	switch {
	case err != nil:
		return err
	case o == nil:
		return nil
	case o.CheckConfig:
		fmt.Fprintln(out, o.ConfigFile, "is valid")
		return nil
	}
	server.RedactArgs(os.Args) // the monitoring port shows the command line
	s, err := server.NewServer(o)
	if err != nil {
		return err
	}
	s.ConfigureLogger()
	s.Start()
	s.WaitForShutdown()
	return nil
}
