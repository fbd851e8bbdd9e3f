package ids

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Job describes a job that has an id. It is either in the queue or still delayed.
type Job struct {
	delayed.Job        // its Handle is "" if the job was never delayed
	Seq         uint64 // 0 while it is delayed
	Retried     bool   // it is a retry of a dead letter
	// Version holds the job's request to replace older jobs of its id, or nil if it made none.
	Version *Replacement
}

func (j *Job) key() string { return delayed.Key(j.Line, j.ID) }

// Owner is the interface through which a registry calls the queue that owns it.
type Owner interface {
	delayed.Owner
	// Pending reports whether the job seq is waiting, either for its first attempt or for a retry.
	Pending(seq uint64) bool
	// Replace finishes the waiting job seq with the state "replaced".
	Replace(seq uint64, line, id string)
}

// Registry tracks which job holds each id in one queue. Create it with [New].
type Registry struct {
	state   *journal.State
	delayed *delayed.Table
	owner   Owner
	// expected maps an id to the time until which a delayed job with that id is expected; see [Registry.Expect].
	expected map[string]journal.Instant
}

// New returns a registry that works on the journal's state and on the queue's table of delayed jobs.
func New(state *journal.State, table *delayed.Table, owner Owner) *Registry {
	return &Registry{state: state, delayed: table, owner: owner}
}

func (r *Registry) set(key string, n journal.Newest) {
	delete(r.expected, key)
	r.owner.Decide(journal.Op{Kind: journal.Replace, Line: key, Newest: &n})
}

// minTurnAt returns the lowest version number that a job can get if it is published with the replace option at the
// given time. The number is derived from the time, so that an id's version numbers keep increasing even after the
// journal has forgotten the id.
func minTurnAt(now journal.Instant) uint64 { return uint64(now / journal.Instant(time.Microsecond)) }
