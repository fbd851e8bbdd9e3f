package delivery

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/wal"
)

// This file defines the note in which a stopping agent tells the next one on its socket what it leaves behind.
//
// The note is a file, because it must also work while NATS is stuck or full. Without it, the next agent starts as it does
// after a crash.

// Note lists the deliveries that an agent has left with their workers, and the decisions that it could not store.
type Note struct {
	Stopped time.Time `json:"stopped"`
	Jobs    []NoteJob `json:"jobs"`
	// Unwritten has an entry for each queue whose journal lacks decisions that have taken effect.
	Unwritten map[string]*wal.Unwritten `json:"unwritten,omitempty"`
}

// NoteJob is one delivery in a [Note].
type NoteJob struct {
	Token    string    `json:"token"`
	Deadline time.Time `json:"deadline"` // when its lease ends
	// StoredNote spares the next agent a read of the job's payload. It is zero if the agent did not know the job's headers,
	// and in a note that 1.1.0 has stored.
	Stored StoredNote `json:"stored,omitzero"`
}

// StoredNote is the part of a stored job that its agent needs while the job runs.
type StoredNote struct {
	At      time.Time         `json:"at"`
	Level   int               `json:"level,omitempty"`
	Key     string            `json:"key,omitempty"`
	ID      string            `json:"id,omitempty"`
	Kind    string            `json:"kind,omitempty"`
	Lock    string            `json:"lock,omitempty"`
	StepsOf string            `json:"steps_of,omitempty"`
	Headers map[string]string `json:"headers,omitempty"` // only those that the agent reads itself
}
