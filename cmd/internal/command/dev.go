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

// trialFolder makes a temporary folder for sockets and data.
func (a *app) trialFolder() (dir string, remove func(), err error) {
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
			a.complainf("warning: cannot remove %s: %v", dir, err)
		}
	}, nil
}

// trial holds the flags of a trial run.
type trial struct {
	file      string // "" is none
	listen    string // host:port for NATS clients; "" is none
	dashboard string // host:port; "" is none
}

// trialDashboard is where a trial run shows its dashboard: at the usual address, or, when that is taken, at a free port. When
// somebody takes it in between, there is no dashboard, and the log says so.
func trialDashboard() string {
	l, err := net.Listen("tcp", config.DefaultDashboardHTTP)
	if err != nil {
		return config.AnyLoopbackPort
	}
	_ = l.Close()
	return config.DefaultDashboardHTTP
}

// runDev runs an agent on an embedded server until a signal, and leaves nothing behind.
func (a *app) runDev(ctx context.Context, t trial) error {
	dir, remove, err := a.trialFolder()
	if err != nil {
		return err
	}
	defer remove()
	cfg, err := a.loadWith(t.loader(dir), t.file)
	if err != nil {
		return err
	}
	withdraw, hidden := devagent.Announce(cfg.Listen.Socket)
	if hidden == nil {
		defer withdraw()
		hidden = a.shadowed()
	}
	onTerminal := isTerminal(a.errs)
	r := runner{
		app: a, cfg: cfg, path: t.file, load: t.loader(dir), log: a.logger(cfg.Log),
		hungUp: func() bool { return onTerminal && !isTerminal(a.errs) },
		ready:  func(running instance) error { return a.welcome(cfg, t.file, running.DashboardURL(), hidden) },
	}
	return r.run(ctx)
}

// loader makes the configuration of a trial run in dir, from a file or without one.
func (t trial) loader(dir string) loader {
	return func(path string) (cfg *config.Config, warnings []config.Problem, err error) {
		if path == "" {
			cfg = config.DevAgent(dir)
			cfg.Log.Level = "warn"
		} else if cfg, warnings, err = config.LoadDev(path, dir); err != nil {
			return nil, warnings, err
		}
		cfg.NATS.Embedded.Listen, cfg.Listen.DashboardHTTP = t.listen, t.dashboard
		cfg.Log.Format = "text"
		return cfg, warnings, nil
	}
}

// shadowed says what commands and clients would use in place of a dev agent; nil if nothing.
func (a *app) shadowed() error {
	if address, _ := a.lookup("FAIRLEAD_SOCKET"); address != "" {
		return errors.New("FAIRLEAD_SOCKET names another socket")
	}
	if !defaultSocketMissing() {
		return errors.New(client.DefaultSocket + " exists, and is tried first")
	}
	return nil
}

// goRun matches where "go run" puts a binary: a temporary folder, or, since Go 1.24, the build cache.
var goRun = regexp.MustCompile(`/(go-build[0-9]+/b[0-9]+/exe|[0-9a-f]{2}/[0-9a-f]{64}-d)/[^/]+$`)

// selfName returns the command that runs this binary again.
func selfName() string {
	path, err := os.Executable()
	if err != nil {
		return "fairlead"
	}
	return selfNameOf(path, os.Args[0])
}

func selfNameOf(executable, typed string) string {
	if goRun.MatchString(filepath.ToSlash(executable)) {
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
