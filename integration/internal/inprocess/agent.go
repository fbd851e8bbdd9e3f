package inprocess

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/memnet"
)

// stopTimeout limits how long an agent can take to stop.
const stopTimeout = 5 * time.Second

// Agent is an agent that runs inside the test's process, from its start until it stops. Only one goroutine is allowed
// to call Reload. The other methods are safe for concurrent use.
type Agent struct {
	agent *agent.Agent
	file  string
	cfg   *config.Config // the configuration with which the agent started
	log   hclog.Logger
	host  *host

	cause       atomic.Int64 // the agent.StopCause; set before terminating ends
	terminating context.Context
	terminate   context.CancelFunc
	aborting    context.Context // cancelling it also cancels terminating
	abort       context.CancelFunc

	done chan struct{}
	err  error // written before done is closed
}

// Start starts an agent with the given configuration file, and returns without waiting for the agent's sockets to open.
// It returns an error only if the file is invalid.
func Start(network *memnet.Network, file string, log io.Writer) (*Agent, error) {
	cfg, _, err := config.Load(file)
	if err != nil {
		return nil, err
	}
	a := &Agent{file: file, cfg: cfg, host: newHost(network, cfg.NATS.URLs), done: make(chan struct{})}
	a.log = hclog.New(&hclog.LoggerOptions{Name: "fairlead", Level: hclog.LevelFromString(cfg.Log.Level), Output: log})
	a.aborting, a.abort = context.WithCancel(context.Background())
	a.terminating, a.terminate = context.WithCancel(a.aborting)
	a.agent = agent.New(cfg, agent.Options{Logger: a.log, Version: "test", InProcess: a.host})
	go func() {
		defer close(a.done)
		a.err = a.run()
	}()
	return a, nil
}

func (a *Agent) run() error {
	err := a.agent.Start(a.terminating)
	if err == nil {
		select {
		case <-a.agent.Done():
			err = a.agent.Err()
			_ = a.agent.DrainToStop(a.aborting, agent.StopOnFailure) // it does not wait
		case <-a.terminating.Done():
			a.drain(agent.StopCause(a.cause.Load()))
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := a.agent.Stop(ctx); err != nil {
		a.log.Warn("the agent did not stop cleanly", "error", err)
	}
	return err
}

// drain does nothing after Abort. With [agent.StopWithCommand], the command gets a signal, and exits a second later.
func (a *Agent) drain(cause agent.StopCause) {
	if a.aborting.Err() != nil {
		return
	}
	if cause == agent.StopWithCommand {
		running, cancel := context.WithTimeout(a.aborting, time.Second)
		defer cancel()
		_ = a.agent.DrainToStop(running, agent.StopForGood) // it fails when the command exits
	}
	_ = a.agent.DrainToStop(a.aborting, cause) // it fails only after Abort
}

// Terminate begins to drain and stop the agent, as "fairlead run" does for the given cause.
func (a *Agent) Terminate(cause agent.StopCause) {
	a.cause.Store(int64(cause))
	a.terminate()
}

// Abort begins to stop the agent without a drain.
func (a *Agent) Abort() { a.abort() }

// Kill closes all of the agent's connections at once, as SIGKILL does. The agent's goroutines exit a little later,
// which [Agent.Done] signals. It returns an error if the agent has an embedded NATS server.
func (a *Agent) Kill() error {
	if a.cfg.NATS.Embedded != nil {
		return errors.New("inprocess: an agent with an embedded server cannot be killed: give it a separate server")
	}
	a.host.disconnect()
	a.abort()
	return nil
}

// Reload reloads the configuration file and logs the outcome, as SIGHUP does.
func (a *Agent) Reload() {
	cfg, _, err := config.Load(a.file)
	if err != nil {
		a.agent.RefusedReload(err)
	} else {
		if cfg.Agent.MadeUp {
			cfg.Agent.ID = a.cfg.Agent.ID
		}
		err = a.agent.Reload(cfg)
	}
	if err != nil {
		a.log.Error("the file was not reloaded; the old configuration still applies", "file", a.file, "error", err)
		return
	}
	a.log.Info("reloaded", "file", a.file)
}

// Done returns a channel that is closed when the agent has stopped.
func (a *Agent) Done() <-chan struct{} { return a.done }

// Err waits until the agent has stopped. It returns the error that made the agent fail, or nil.
func (a *Agent) Err() error {
	<-a.done
	return a.err
}
