package group

import "errors"

var (
	// ErrUndecided is returned by Start if its context ends before the definitions in force are known. The group still
	// works. It uses the definitions from its own configuration file, and keeps trying in the background.
	ErrUndecided = errors.New("the queues' current definitions have not been read yet")
	// ErrDuplicateAgent means that another live agent has the same id and started first. This group has stopped
	// writing, and leaves the other agent's records in place.
	ErrDuplicateAgent = errors.New("another live agent has the same id")
	// ErrStopped is returned by Start if the group has already been stopped.
	ErrStopped = errors.New("group: stopped")
	// ErrHeartbeatLeft is returned by Stop if it could not delete this agent's heartbeat. The other agents then notice
	// that it is gone after their stale_after.
	ErrHeartbeatLeft = errors.New("the agent's heartbeat was not deleted")
)
