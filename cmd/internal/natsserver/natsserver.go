// Package natsserver runs the NATS server that is built into the binary as a program of its own. Unlike an agent's
// embedded server, it has nats-server's flags, configuration file, log and signals.
package natsserver

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/fairlead/fairlead/internal/service/store"
)

// ExitError is a failure for which nats-server has an exit code. Any other error of [Run] means that the flags or the
// configuration file are not valid.
type ExitError struct {
	Code int
	error
}

// The exit codes of nats-server.
const (
	exitFailure      = 1
	exitNeedsRestart = 3 // --test_reload has found a valid file that cannot be reloaded
)

// Run runs a server with nats-server's flags in args, and blocks until it has shut down. The server handles the process's
// signals, and exits the process if it cannot start. For a flag that only asks something, Run writes the answer to out
// and returns. It also returns once --signal is sent. help is called for --help.
func Run(args []string, out io.Writer, help func()) error {
	if request := signalIn(args); request != "" {
		if err := newSignaller().send(request); err != nil {
			return &ExitError{exitFailure, err}
		}
		return nil
	}
	flags := newFlags()
	version := func() { fmt.Fprintln(out, "nats-server: v"+server.VERSION) }
	o, err := server.ConfigureOptions(flags, args, version, help, server.PrintTLSHelpAndDie)
	switch {
	case errors.Is(err, server.ErrConfigReloadNotSupported):
		return &ExitError{exitNeedsRestart, err}
	case err != nil && valueOf(flags, "test_reload") != "":
		return &ExitError{exitFailure, err}
	case err != nil || o == nil:
		return err
	case o.CheckConfig:
		fmt.Fprintln(out, o.ConfigFile, "is valid")
		if o.CheckReloadTo != "" {
			fmt.Fprintln(out, o.CheckReloadTo, "can be reloaded")
		}
		return nil
	}
	return serve(o)
}

func serve(o *server.Options) error {
	// The server would start without the streams that it cannot read, as after a stock image has run as root.
	if o.JetStream && o.StoreDir != "" && os.Geteuid() != 0 {
		if err := store.Folder(o.StoreDir).CheckOwner(); err != nil {
			return &ExitError{exitFailure, err}
		}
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

func newFlags() *flag.FlagSet {
	flags := flag.NewFlagSet(commandName, flag.ContinueOnError)
	flags.SetOutput(io.Discard) // the error says enough
	return flags
}

func valueOf(flags *flag.FlagSet, name string) string { return flags.Lookup(name).Value.String() }

// signalIn returns the value of --signal, if nats-server would send a signal for these arguments.
func signalIn(args []string) string {
	// Only ConfigureOptions declares the flags. Asked for the version, it does nothing else.
	flags, nothing := newFlags(), func() {}
	_, _ = server.ConfigureOptions(flags, []string{"-v"}, nothing, nothing, nothing)
	if flags.Parse(append([]string{"-v=false"}, args...)) != nil || flags.NArg() > 0 {
		return ""
	}
	for _, question := range []string{"v", "h", "help_tls"} {
		if valueOf(flags, question) == "true" {
			return ""
		}
	}
	return valueOf(flags, "signal")
}
