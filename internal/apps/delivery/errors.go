package delivery

import "errors"

var (
	// ErrSessionEnded is returned by Hand if the session has ended. The jobs are being returned to their queues, and no
	// attempt is counted.
	ErrSessionEnded = errors.New("delivery: the session has ended")

	// ErrClosed is returned by Hand after Close. The jobs were not returned. The queue's leader reclaims them once it
	// has not heard from this agent for the queue's ack_wait.
	ErrClosed = errors.New("the agent has stopped delivering jobs")
)
