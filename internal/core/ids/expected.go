package ids

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// ExpectedFor is how long the leader waits for a delayed job after it has seen the placeholder that reserves the job's
// id. The publisher needs two round trips to store and announce the job, unless it was refused or has died.
const ExpectedFor = time.Second

// Expect records that a delayed job with the given id is being published. The leader knows this from a placeholder
// message, which the publisher stores first to reserve the id. Until the publisher announces the job itself, it is
// unknown whether the job holds the id.
//
// The expectation is not written to the journal, because it would expire in about the time that a new leader needs to
// take over.
func (r *Registry) Expect(key string) {
	if r.expected == nil {
		r.expected = map[string]journal.Instant{}
	}
	r.expected[key] = r.owner.Now().Add(ExpectedFor)
}

func (r *Registry) expects(key string) bool { return r.expected[key] > r.owner.Now() }

func (r *Registry) forgetExpected() {
	now := r.owner.Now()
	maps.DeleteFunc(r.expected, func(_ string, until journal.Instant) bool { return until <= now })
}
