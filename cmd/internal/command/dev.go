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
	"github.com/fairlead/fairlead/internal/devagent"
)

// maxSocketPath is how long the path of a socket may be, see config.
const maxSocketPath = 107

// makeTempDir makes a temporary folder for sockets and data.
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

// devOptions holds the flags of a trial run.
type devOptions struct {
	file      string // "" is none
	listen    string // host:port for NATS clients; "" is none
	dashboard string // host:port; "" is none
}

// devDashboardAddress is where a trial run shows its dashboard: at the usual address, or, when that is taken, at a free port. When
// somebody takes it in between, there is no dashboard, and the log says so.
func devDashboardAddress() string {
	l, err := net.Listen("tcp", config.DefaultDashboardHTTP)
	if err != nil {
		return config.AnyLoopbackPort
	}
	_ = l.Close()
	return config.DefaultDashboardHTTP
}

// runDev runs an agent on an embedded server until a signal, and leaves nothing behind.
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
		app: a, cfg: cfg, path: dev.file, load: dev.loader(dir), log: a.logger(cfg.Log),
		terminalClosed: func() bool { return onTerminal && !isTerminal(a.stderr) },
		ready: func(running instance) error {
			return a.printWelcome(cfg, dev.file, running.DashboardURL(), discoveryErr)
		},
	}
	return r.run(ctx)
}

// loader makes the configuration of a trial run in dir, from a file or without one.
func (o devOptions) loader(dir string) loader {
	return func(path string) (cfg *config.Config, warnings []config.Problem, err error) {
		if path == "" {
			cfg = config.DevAgent(dir)
			cfg.Log.Level = "warn"
		} else if cfg, warnings, err = config.LoadDev(path, dir); err != nil {
			return nil, warnings, err
		}
		cfg.NATS.Embedded.Listen, cfg.Listen.DashboardHTTP = o.listen, o.dashboard
		cfg.Log.Format = "text"
		return cfg, warnings, nil
	}
}

// checkDevAgentShadowed says what commands and clients would use in place of a dev agent; nil if nothing.
func (a *app) checkDevAgentShadowed() error {
	if address, _ := a.lookup("FAIRLEAD_SOCKET"); address != "" {
		return errors.New("FAIRLEAD_SOCKET names another socket")
	}
	if !defaultSocketMissing() {
		return errors.New(client.DefaultSocket + " exists, and is tried first")
	}
	return nil
}

// goRunPath matches where "go run" puts a binary: a temporary folder, or, since Go 1.24, the build cache.
var goRunPath = regexp.MustCompile(`/(go-build[0-9]+/b[0-9]+/exe|[0-9a-f]{2}/[0-9a-f]{64}-d)/[^/]+$`)

// selfCommand returns the command that runs this binary again.
func selfCommand() string {
	path, err := os.Executable()
	if err != nil {
		return "fairlead"
	}
	return selfCommandFor(path, os.Args[0])
}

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

// shellQuote returns s as one word of a POSIX shell.
func shellQuote(s string) string {
	if shellSafe.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
