package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/parse"
)

// loadConfig reads the file of --config. Warnings go to stderr; what is wrong is in the error, all of it.
func (a *app) loadConfig(path string) (*config.Config, error) {
	if path == "" {
		return nil, usagef("give a configuration file with --config FILE")
	}
	return a.loadWith(config.Load, path)
}

// loader reads a configuration, as config.Load does.
type loader func(path string) (*config.Config, []config.Problem, error)

func (a *app) loadWith(load loader, path string) (*config.Config, error) {
	cfg, warnings, err := load(path)
	if err != nil {
		if !errors.As(err, new(*config.Invalid)) {
			err = &exitError{code: exitConfig, err: err}
		}
		return nil, err
	}
	for _, w := range warnings {
		a.warnf("warning: %s", w)
	}
	return cfg, nil
}

// checkSocketPaths refuses a network address in place of a socket. The loader only
// warns of it, so that an agent that ran with such a file still starts.
func checkSocketPaths(l config.Listen) error {
	for _, s := range [][2]string{{"listen.socket", l.Socket}, {"listen.admin_socket", l.AdminSocket}} {
		if parse.IsNetworkAddress(s[1]) {
			return &exitError{code: exitConfig, err: fmt.Errorf("%s: %s is not the path of a Unix socket", s[0], quote(s[1]))}
		}
	}
	return nil
}

// checkConnection checks the identity's rights at the server, and reports all that are missing.
func (a *app) checkConnection(ctx context.Context, cfg *config.Config, timeout time.Duration) error {
	if cfg.NATS.Embedded != nil {
		a.warnf("there is nothing to connect to, because the server is embedded in the agent")
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	problems, warnings, err := a.agents.check(ctx, cfg)
	for _, w := range warnings {
		a.warnf("warning: %s", w)
	}
	for _, p := range problems {
		a.warnf("%s", p)
	}
	if err == nil && len(problems) > 0 {
		err = errReported
	}
	return err
}

func (a *app) validateCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "validate --config FILE",
		Short: "Check a configuration file, and optionally the NATS connection and permissions",
		Example: `  fairlead validate --config fairlead.yaml
  fairlead validate --config fairlead.yaml --connect`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	connect := command.Flags().Bool("connect", false, "also connect to NATS, check the permissions, and compare the file's queue settings with those that the agents use now")
	timeout := 30 * time.Second
	addDurationFlag(command, &timeout, "timeout", time.Millisecond, "how long --connect may take")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if command.Flags().Changed("timeout") && !*connect {
			return usagef("--timeout needs --connect")
		}
		cfg, err := a.loadConfig(*path)
		if err != nil {
			return err
		}
		if err := checkSocketPaths(cfg.Listen); err != nil {
			return err
		}
		if *connect {
			if err := a.checkConnection(command.Context(), cfg, timeout); err != nil {
				return err
			}
		}
		_, err = fmt.Fprintf(a.stdout, "%s is valid: %s, %s\n", *path, countOf(len(cfg.Queues), "queue"), countOf(len(cfg.Capsules), "capsule"))
		return err
	}
	return command
}
