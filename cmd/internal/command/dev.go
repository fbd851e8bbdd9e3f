package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/devagent"
)

// maxSocketPath is the maximum length of a Unix socket's path, in bytes. Package config applies the same limit.
const maxSocketPath = 107

// makeTempDir creates a temporary folder for sockets and data, and returns a function that removes it. It falls back to
// /tmp if TMPDIR is relative, or too long for a socket's path.
func (a *app) makeTempDir() (dir string, remove func(), err error) {
	dir, err = os.MkdirTemp("", "fairlead-")
	if err == nil && (!filepath.IsAbs(dir) || len(filepath.Join(dir, "agent.sock")) > maxSocketPath) {
		_ = os.Remove(dir)
		dir, err = os.MkdirTemp("/tmp", "fairlead-")
	}
	if err != nil {
		return "", nil, fmt.Errorf("cannot create a temporary folder: %w", err)
	}
	return dir, func() {
		if err := os.RemoveAll(dir); err != nil {
			a.warnf("warning: cannot remove %s: %v", dir, err)
		}
	}, nil
}

// devOptions holds the settings of "fairlead run --dev".
type devOptions struct {
	file      string // the configuration file, or ""
	listen    string // host:port for NATS clients; "" opens no port
	dashboard string // host:port of the dashboard; "" disables it
	relay     bool   // relay the rows of the file's outbox
}

// devDashboardAddress returns the address for a dev agent's dashboard: the default address if it is free, and otherwise
// any free loopback port. If another process takes the port before the agent binds it, the agent logs that and runs
// without a dashboard.
func devDashboardAddress() string {
	l, err := net.Listen("tcp", config.DefaultDashboardHTTP)
	if err != nil {
		return config.AnyLoopbackPort
	}
	_ = l.Close()
	return config.DefaultDashboardHTTP
}

// runDev runs an agent with an embedded NATS server until a stop signal arrives. It then deletes the agent's temporary
// folder.
func (a *app) runDev(ctx context.Context, dev devOptions) error {
	dir, remove, err := a.makeTempDir()
	if err != nil {
		return err
	}
	defer remove()
	cfg, err := a.loadWith(dev.loader(dir), dev.file)
	if err != nil {
		return err
	}
	withdraw, discoveryErr := devagent.Announce(cfg.Listen.Socket)
	if discoveryErr == nil {
		defer withdraw()
		discoveryErr = a.checkDevAgentShadowed()
	}
	onTerminal := isTerminal(a.stderr)
	r := runner{
		app: a, cfg: cfg, path: dev.file, load: dev.loader(dir), log: a.agentLogger(cfg.Log), dev: true, relay: dev.relay,
		terminalClosed: func() bool { return onTerminal && !isTerminal(a.stderr) },
		ready: func(running instance) error {
			a.flushLog()
			return a.printWelcome(cfg, dev.file, running.DashboardURL(), discoveryErr)
		},
	}
	return r.run(ctx)
}

// loader returns a function that builds a dev agent's configuration, with its sockets and data in dir. That function
// reads the file at its path argument, or uses the dev defaults if the path is empty.
func (o devOptions) loader(dir string) loader {
	return func(path string) (cfg *config.Config, warnings []config.Problem, err error) {
		if path == "" {
			cfg = config.DevAgent(dir)
			cfg.Log.Level = "warn"
		} else if cfg, warnings, err = config.LoadDev(path, dir); err != nil {
			return nil, warnings, err
		}
		cfg.NATS.Embedded.Listen, cfg.Listen.DashboardHTTP = o.listen, o.dashboard
		cfg.Dashboard.Anonymous = true
		cfg.Log.Format = "text"
		return cfg, warnings, nil
	}
}

// checkDevAgentShadowed returns an error if clients would connect to another socket instead of discovering the dev
// agent. That happens if FAIRLEAD_SOCKET is set or the default socket exists.
func (a *app) checkDevAgentShadowed() error {
	if address, _ := a.lookup("FAIRLEAD_SOCKET"); address != "" {
		return errors.New("FAIRLEAD_SOCKET names another socket")
	}
	if !defaultSocketMissing() {
		return errors.New(client.DefaultSocket + " exists, and is tried first")
	}
	return nil
}

// goRunPath matches the path of a binary that "go run" built. It is in a temporary folder or, since Go 1.24, in the
// build cache.
var goRunPath = regexp.MustCompile(`/(go-build[0-9]+/b[0-9]+/exe|[0-9a-f]{2}/[0-9a-f]{64}-d)/[^/]+$`)

// selfCommand returns the shell command that a user would type to run this binary again.
func selfCommand() string {
	path, err := os.Executable()
	if err != nil {
		return "fairlead"
	}
	return selfCommandFor(path, os.Args[0])
}

// selfCommandFor implements selfCommand, given the binary's path and the name under which it was invoked.
func selfCommandFor(executable, typed string) string {
	if goRunPath.MatchString(filepath.ToSlash(executable)) {
		return "go run ./cmd/agent"
	}
	if typed == "" {
		typed = executable
	}
	return shellQuote(typed)
}

var shellSafe = regexp.MustCompile(`^[A-Za-z0-9_./:=@%+,-]+$`)

// shellQuote quotes s, if necessary, so that a POSIX shell reads it as a single word.
func shellQuote(s string) string {
	if shellSafe.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
