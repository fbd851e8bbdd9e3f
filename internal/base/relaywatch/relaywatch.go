// Package relaywatch lets the agent follow the relay of client/outbox, without adding to that package's API.
package relaywatch

import (
	"context"
	"fmt"
)

// Round is the result of one attempt to move a batch of rows.
type Round struct {
	Err       error          // of the database; nil also if another relay was at work
	Published map[string]int // the rows that the agent has confirmed, by queue
	Refusals  []Refusal      // those that are due to be logged: at most ten, and each about once a minute
	// Duplicates counts the confirmed rows that became no job, because another job has the id in their options.
	Duplicates int
	Dropped    []Duplicate // those of them that are due to be logged: at most ten a minute
	Undeleted  int64       // the published rows that the database does not let the relay delete
}

// Row names a row in a message. Its queue and its tenant are cut if they are too long to be valid.
type Row struct{ ID, Queue, Tenant string }

// Duplicate describes a row that became no job.
type Duplicate struct {
	Row
	JobID, Kind string
}

// DroppedMessage is the log's message for a [Duplicate].
const DroppedMessage = "a row was dropped as a duplicate, because its tenant already has a job with that id, of whatever kind"

// DescribeUndeleted returns the warning for a positive [Round.Undeleted].
func DescribeUndeleted(n int64) string {
	rows := "1 published row"
	if n > 1 {
		rows = fmt.Sprint(n, " published rows")
	}
	return rows + " cannot be deleted, and will not be published again: give the relay's role a row-level security policy for DELETE"
}

// Refusal says why a row stays in the table.
type Refusal struct {
	Row
	Err error
}

// Watcher follows a relay. The relay calls its methods one after another, and waits for them.
type Watcher interface {
	// Table returns the name of the PostgreSQL table, as SQL. The relay calls it once.
	Table() string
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
