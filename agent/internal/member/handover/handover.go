// Package handover defines the note in which a stopping agent tells the next one on its socket what it leaves behind.
//
// The note is a file, because it must also work while NATS is stuck or full. Without it, the next agent starts as it does
// after a crash.
package handover

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
)

// Note lists the deliveries that an agent has left with their workers, and the decisions that it could not store.
type Note struct {
	Stopped time.Time `json:"stopped"`
	Jobs    []Job     `json:"jobs"`
	// Unwritten has an entry for each queue whose journal lacks decisions that have taken effect.
	Unwritten map[string]*wal.Unwritten `json:"unwritten,omitempty"`
}

// Job is one delivery in a [Note].
type Job struct {
	Token    string    `json:"token"`
	Deadline time.Time `json:"deadline"` // when its lease ends
}
