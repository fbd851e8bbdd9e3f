// Package relaywatch lets the agent follow the relay of client/outbox, without adding to that package's API.
package relaywatch

import "context"

// Round is the result of one attempt to move a batch of rows.
type Round struct {
	Err       error          // of the database; nil also if another relay was at work
	Published map[string]int // the rows that the agent has confirmed, by queue
	Refusals  []Refusal      // those that are due to be logged: at most ten, and each about once a minute
}

// Refusal says why a row stays in the table.
type Refusal struct {
	ID, Queue, Tenant string
	Err               error
}

// Watcher follows a relay. The relay calls its methods one after another, and waits for them.
type Watcher interface {
	// LargestPayload returns the most bytes that the agent accepts for a job of any queue, or 0 if it knows no limit. The
	// relay calls it before each round, and does not load rows that are far larger.
	LargestPayload() int64
	// Record gets the result of each round.
	Record(Round)
}

type key struct{}

// With returns a context that gives a relay its watcher.
func With(ctx context.Context, w Watcher) context.Context { return context.WithValue(ctx, key{}, w) }

// From returns the watcher of [With], or nil.
func From(ctx context.Context) Watcher {
	w, _ := ctx.Value(key{}).(Watcher)
	return w
}
