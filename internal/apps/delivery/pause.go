package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// PauseError means that a running job cannot go on for now, through no fault of its own. The agent then pauses the job,
// so that it uses no attempt.
type PauseError struct {
	Delay  time.Duration
	Reason string
	// Room is set if a step has found no room. The job then pauses until there is room, however long Delay is.
	Room journal.Room
}

// Error returns the reason.
func (e *PauseError) Error() string { return e.Reason }

// Settlement returns the settlement that pauses the delivery with the given token.
func (e *PauseError) Settlement(token string) Settlement {
	s := Settlement{token: token, result: api.Snooze, pause: journal.Sleeping, delay: e.Delay, reason: e.Reason, room: e.Room}
	if e.Room != 0 {
		s.pause = journal.ForStorage
	}
	return s
}
