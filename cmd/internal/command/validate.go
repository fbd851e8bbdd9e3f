package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// loadConfig loads the configuration file at path, and prints its warnings to stderr. If the file is invalid, the error
// lists every problem. It is for commands that run no agent.
func (a *app) loadConfig(path string) (*config.Config, error) {
	return a.loadRequired(config.LoadForTools, path)
}

// loadRequired is like loadWith, but returns a usage error if no file was given.
func (a *app) loadRequired(load loader, path string) (*config.Config, error) {
	if path == "" {
		return nil, usagef("give a configuration file with --config FILE")
	}
	return a.loadWith(load, path)
}

// loader loads the configuration at path, and returns it with its warnings. It has the signature of config.Load.
type loader func(path string) (*config.Config, []config.Problem, error)

// loadWith calls load with path, and prints the warnings to stderr. Any error makes the process exit with exitConfig.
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

// checkSocketPaths returns an error if a socket setting holds a network address instead of a path. Loading the
// configuration only warns about this, so that agents that already run with such a file still start.
func checkSocketPaths(l config.Listen) error {
	for _, s := range [][2]string{{"listen.socket", l.Socket}, {"listen.admin_socket", l.AdminSocket}} {
		if parse.IsNetworkAddress(s[1]) {
			return &exitError{code: exitConfig, err: fmt.Errorf("%s: %s is not the path of a Unix socket", s[0], quote(s[1]))}
		}
	}
	return nil
}

// checkConnection connects to NATS and checks cfg against the server, including the user's permissions. It prints every
// problem and warning, and returns errReported if there were problems. It checks nothing if the server is embedded.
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
		Long: `Check a configuration file, and report all of its problems with their lines.

With --expand, print the configuration with each queue's settings written out, including those from
the preset, from defaults and from storage.size. Secrets and variables stay as they are written. A
variable is replaced only if its value is needed to work out a switch or a size. Fairlead 1.4 can
read the result, so use it for a rollback.`,
		Example: `  fairlead validate --config fairlead.yaml
  fairlead validate --config fairlead.yaml --connect
  fairlead validate --config fairlead.yaml --expand > expanded.yaml`,
		Args: cobra.NoArgs,
	}
	path := command.Flags().String("config", "", "path of the configuration file")
	connect := command.Flags().Bool("connect", false, "also connect to NATS, check the permissions, and compare the configuration's queue settings with those that the agents use now")
	expand := command.Flags().Bool("expand", false, "print the configuration with every setting that each queue inherits")
	timeout := 30 * time.Second
	addDurationFlag(command, &timeout, "timeout", time.Millisecond, "how long --connect may take")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if command.Flags().Changed("timeout") && !*connect {
			return usagef("--timeout needs --connect")
		}
		var expanded []byte
		load := config.LoadForTools
		if *expand {
			load = func(path string) (cfg *config.Config, warnings []config.Problem, err error) {
				cfg, expanded, warnings, err = config.LoadExpanded(path)
				return cfg, warnings, err
			}
		}
		cfg, err := a.loadRequired(load, *path)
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
		if *expand {
			_, err = a.stdout.Write(expanded)
			return err
		}
		_, err = fmt.Fprintf(a.stdout, "%s is valid: %s, %s\n", *path, countOf(len(cfg.Queues), "queue"), countOf(len(cfg.Capsules), "capsule"))
		return err
	}
	return command
}
