package delivery

import "errors"

var (
	// ErrSessionEnded is returned by Hand when the session's connection has ended. The messages are being given back, not
	// counted as an attempt.
	ErrSessionEnded = errors.New("delivery: the session has ended")

	// ErrClosed is returned by Hand after Close. The messages were not given back: the queue's leader takes them back when
	// nobody has heard this agent for the queue's ack_wait.
	ErrClosed = errors.New("the agent has stopped delivering jobs")
)
