package agent

import "errors"

var (
	// ErrBroker says that NATS cannot be reached or used. The agent was not started, or the set-up was not done.
	ErrBroker = errors.New("NATS cannot be used")
	// ErrStopped says that the agent was stopped. It cannot be started again.
	ErrStopped = errors.New("the agent has stopped")
	// ErrReload says that a change of the file needs a restart. Nothing was changed.
	ErrReload = errors.New("the configuration cannot be applied while the agent runs")
)
