package agent

import (
	"errors"

	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/apps/tracing"
	"github.com/fairlead/fairlead/internal/base/tcp"
	"github.com/fairlead/fairlead/internal/nats/streams"
)

var (
	// ErrBroker means that NATS cannot be reached or used. The agent was not started, or the setup was not completed.
	ErrBroker = errors.New("NATS cannot be used")
	// ErrUnsynced means that an external server confirms writes before they are on disk, and that the configuration does
	// not allow that. The error also wraps ErrBroker.
	ErrUnsynced = streams.ErrUnsynced
	// ErrAlreadyRunning means that another process answers on one of the agent's sockets.
	ErrAlreadyRunning = socket.ErrAlreadyRunning
	// ErrAddressInUse means that one of the agent's TCP addresses is taken.
	ErrAddressInUse = tcp.ErrInUse
	// ErrTracing means that an OTEL_ environment variable is invalid.
	ErrTracing = tracing.ErrEnvironment
	// ErrStopped is returned by [Agent.Start] after the agent was stopped. A stopped agent cannot be started again.
	ErrStopped = errors.New("the agent has stopped")
	// ErrReload is returned by [Agent.Reload] if the new configuration needs a restart. Nothing was changed.
	ErrReload = errors.New("the configuration cannot be applied while the agent runs")
)
