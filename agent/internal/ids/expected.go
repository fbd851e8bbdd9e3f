package ids

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// ExpectedFor is how long after its stand-in a delayed job is waited for. Its publisher needs two round trips, unless it was refused or
// has died.
const ExpectedFor = time.Second

// Expect notes the stand-in of a delayed job. Until the job is announced, nobody can say whether it has its id. That is kept in memory
// only: a change of leader takes about as long.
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
