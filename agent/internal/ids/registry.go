package ids

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/journal"
)

// Job is a job that has an id, in the queue or among the delayed ones.
type Job struct {
	delayed.Job        // the handle is "" if it never was delayed
	Seq         uint64 // 0 while it is delayed
	Retried     bool   // it is the copy of a dead letter
	// Version is what its header says of replacing others; nil is nothing.
	Version *Replacement
}

func (j *Job) key() string { return delayed.Key(j.Line, j.ID) }

// Owner is the queue that a registry serves.
type Owner interface {
	delayed.Owner
	// Pending reports whether a message of the queue waits, for its first attempt or for another one.
	Pending(seq uint64) bool
	// Replace finishes such a message as replaced.
	Replace(seq uint64, line, id string)
}

// Registry is the ids of one queue. Make one with [New].
type Registry struct {
	state   *journal.State
	delayed *delayed.Table
	owner   Owner
	// expected says by id until when a delayed job is waited for.
	expected map[string]journal.Instant
}

// New returns a registry over a state and its delayed jobs.
func New(state *journal.State, table *delayed.Table, owner Owner) *Registry {
	return &Registry{state: state, delayed: table, owner: owner}
}

func (r *Registry) set(key string, n journal.Newest) {
	delete(r.expected, key)
	r.owner.Decide(journal.Op{Kind: journal.Replace, Line: key, Newest: &n})
}

// minTurnAt is the least turn of a version that is published at a time. So turns grow even when the journal has forgotten an id.
func minTurnAt(now journal.Instant) uint64 { return uint64(now / journal.Instant(time.Microsecond)) }
