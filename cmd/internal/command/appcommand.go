package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/cmd/internal/child"
	"github.com/fairlead/fairlead/config"
)

// Shells use these exit codes when a command cannot be executed or is not found.
const (
	exitCannotRun = 126
	exitNotFound  = 127
)

const (
	// readyPollInterval is the time between two readiness checks of a starting agent.
	readyPollInterval = 10 * time.Millisecond
	// statusTimeout limits the status request that fetches the warnings of an agent that did not become ready.
	statusTimeout = 5 * time.Second
)

// appCommand describes the user's program that "fairlead run -- COMMAND" starts beside the agent.
type appCommand struct {
	path         string
	args         []string // args[0] is the program's name as typed
	readyTimeout time.Duration
}

// Under socket activation, package child starts the user's program through a copy of this binary.
func init() {
	if err := child.ExecIfLauncher(); err != nil {
		os.Exit(newApp().reportError(nil, cannotRunError(err)))
	}
}

// commandAfterDash validates the positional arguments of "fairlead run". There must be either none, or a command that
// follows "--".
func commandAfterDash(command *cobra.Command, args []string) error {
	switch dash := command.ArgsLenAtDash(); {
	case len(args) > 0 && dash != 0:
		return fmt.Errorf("the argument %s is not expected here: put the command after --", quote(args[0]))
	case len(args) == 0 && dash == 0:
		return errors.New(`the command to run is missing: put it after "--"`)
	}
	return nil
}

// runWithCommand runs an agent together with the user's program in args, and returns when that program exits.
func (a *app) runWithCommand(ctx context.Context, f runFlags, args []string) error {
	path, err := child.Find(args[0])
	if err != nil {
		return cannotRunError(err)
	}
	dir, remove, tempDirErr := a.makeTempDir()
	switch {
	case tempDirErr == nil:
		defer remove()
	case f.dev:
		return tempDirErr
	default:
		dir = os.DevNull // a placeholder until the configuration shows whether a folder is needed
	}
	load := func(path string) (*config.Config, []config.Problem, error) { return config.LoadPrivate(path, dir) }
	if f.dev {
		dev := devOptions{file: f.path, listen: f.listen}
		if !f.noDashboard {
			dev.dashboard = config.AnyLoopbackPort
		}
		load = dev.loader(dir)
	}
	cfg, err := a.loadWith(load, f.path)
	if err != nil {
		return err
	}
	if tempDirErr != nil && filepath.Dir(cfg.Listen.Socket) == dir {
		return fmt.Errorf("%w; set TMPDIR to a writable folder, or set listen.socket", tempDirErr)
	}
	onTerminal := isTerminal(a.stderr)
	r := runner{
		app: a, cfg: cfg, path: f.path, load: load, log: a.agentLogger(cfg.Log), noSetup: f.noSetup, dev: f.dev, relay: f.relay,
		terminalClosed: func() bool { return onTerminal && !isTerminal(a.stderr) },
		command:        &appCommand{path: path, args: args, readyTimeout: f.readyTimeout},
		permanent:      !f.dev && filepath.Dir(cfg.Listen.Socket) != dir,
	}
	// A dev agent logs only warnings, and other terminals cannot discover this one, so print its addresses.
	if f.dev {
		r.ready = func(running instance) error {
			a.warnf("dev agent: FAIRLEAD_SOCKET=%s", socketAddress(cfg.Listen.Socket))
			if url := running.DashboardURL(); url != "" {
				a.warnf("dashboard: %s", url)
			}
			return nil
		}
	}
	return r.run(ctx)
}

// cannotRunError wraps an error from starting the user's program. It sets the exit code that a shell would use: 127 if
// the program was not found, and otherwise 126.
func cannotRunError(err error) error {
	code := exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = exitNotFound
	}
	return &exitError{code: code, err: fmt.Errorf("the command cannot be run: %w", err)}
}

// serveCommand starts the agent, waits until it is ready, and then starts the user's program. When the program exits,
// it drains and stops the agent. The returned error carries the program's exit code if that is not 0.
func (r *runner) serveCommand(ctx context.Context, running instance, signals <-chan os.Signal) error {
	defer r.stop(running)
	stopSignal, err := r.start(ctx, func(ctx context.Context) error { return r.startUntilReady(ctx, running) }, signals)
	if s, ok := stopSignal.(syscall.Signal); ok {
		return &exitError{code: child.SignalCode(s), err: fmt.Errorf("the command was not started, because Fairlead was interrupted by a signal (%s)", s)}
	}
	if err == nil && r.ready != nil {
		err = r.ready(running)
	}
	if err != nil {
		return err
	}
	r.app.flushLog() // the agent's first lines come before the program's
	process, err := child.Start(r.command.path, r.command.args, commandEnvironment(r.cfg.Listen))
	if err != nil {
		return cannotRunError(fmt.Errorf("%s: %w", quote(r.command.path), err))
	}
	defer r.beginService(ctx, running)()
	failure := r.awaitExit(running, process, signals)
	if failure == nil {
		_ = running.DrainToStop(context.Background(), agent.StopWithCommand) // it fails only if its context ends
	}
	if code := process.ExitCode(); code != 0 {
		return &exitError{code: code, err: errReported}
	}
	return failure // if the agent died, a supervisor must not see a clean exit
}

// startUntilReady starts the agent, and waits until it passes the same check as /readyz. Start alone is not enough: it
// also returns while NATS is unreachable, and the app's first publish would then fail.
func (r *runner) startUntilReady(ctx context.Context, running instance) error {
	if err := running.Start(ctx); err != nil {
		return err
	}
	timeout := time.After(r.command.readyTimeout)
	for {
		reason := running.Ready()
		if reason == nil {
			r.log.Info("ready", "agent", r.cfg.Agent.ID, "version", thisBuild().Version, "socket", r.cfg.Listen.Socket)
			return nil
		}
		select {
		case <-time.After(readyPollInterval):
		case <-timeout:
			return r.notReadyError(ctx, reason)
		case <-running.Done():
			return running.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// notReadyError returns the error for an agent that did not become ready within --ready-timeout. The error includes the
// agent's warnings, because they cannot be queried once the agent has stopped.
func (r *runner) notReadyError(ctx context.Context, reason error) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var details strings.Builder
	if status, err := r.status(ctx); err == nil {
		for _, warning := range status.Warnings {
			details.WriteString("\n  warning: " + warning)
		}
		if r.noSetup && status.Broker.Connected {
			details.WriteString("\n  with --no-setup, the agent creates no streams: run fairlead setup first")
		}
	}
	return unavailableError(fmt.Errorf("the command was not started, because the agent is not ready after %s (--ready-timeout): %w%s",
		r.command.readyTimeout, reason, details.String()))
}

// awaitExit handles signals until the user's program exits. A stop signal starts a drain and is relayed to the program,
// but the agent keeps running, because the program may still publish and settle jobs. If the agent fails first,
// awaitExit sends SIGTERM to the program, and returns the agent's error once the program has exited.
func (r *runner) awaitExit(running instance, process *child.Process, signals <-chan os.Signal) (failure error) {
	var drains sync.WaitGroup
	defer drains.Wait()
	draining, cancel := context.WithCancel(context.Background())
	defer cancel()
	drain := sync.OnceFunc(func() {
		r.notify.Stopping("draining: waiting for the command to exit", r.cfg.Agent.DrainTimeout+2*stopTimeout)
		drains.Go(func() { _ = running.DrainToStop(draining, agent.StopForGood) })
	})
	reloads, unsubscribe := r.reloadsUnderNohup()
	defer unsubscribe()
	died := running.Done()
	for {
		select {
		case <-process.Done():
			return failure
		case <-died:
			died, failure = nil, running.Err()
			r.log.Error("the agent has failed; sending SIGTERM to the command", "error", failure)
			_ = running.DrainToStop(draining, agent.StopOnFailure) // it does not wait
			process.Terminate()
			r.stop(running)
		case <-reloads:
			if failure == nil {
				r.reload(running)
			}
		case s := <-signals:
			if !r.isReloadSignal(s) {
				drain()
				process.Relay(s.(syscall.Signal))
			} else if failure == nil {
				r.reload(running)
			}
		}
	}
}

// commandEnvironment returns this process's environment, with FAIRLEAD_SOCKET and FAIRLEAD_ADMIN_SOCKET set to the
// sockets in l.
func commandEnvironment(l config.Listen) []string {
	const app, admin = "FAIRLEAD_SOCKET=", "FAIRLEAD_ADMIN_SOCKET="
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, app) || strings.HasPrefix(v, admin) })
	return append(env, app+socketAddress(l.Socket), admin+socketAddress(l.AdminSocket))
}

// socketAddress returns an absolute unix:// address for path, so that a program still finds the socket after changing
// its directory. It returns path unchanged if the absolute path would be too long for a socket.
func socketAddress(path string) string {
	if absolute, err := filepath.Abs(path); err == nil && len(absolute) <= maxSocketPath {
		return "unix://" + absolute
	}
	return path
}
