package ids

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// ReservedFor is how long a publisher has to store its job. Its write gives up earlier.
const ReservedFor = 20 * time.Second

// Reserve lets one publish at a time look for an unfinished job of an id, and store one if there is none. It reports whether it is
// the turn of the publish that by names. It can be called any number of times.
func (r *Registry) Reserve(key, by string) bool {
	now := r.owner.Now()
	if had := r.state.IDs.Reserved[key]; had.By != by && had.Until > now && had.Until <= now.Add(2*ReservedFor) { // else of a clock that was ahead
		return false
	}
	r.owner.Decide(journal.Op{Kind: journal.ReserveID, Line: key, Why: by, At: now.Add(ReservedFor)})
	return true
}

// Release ends a publish's turn.
func (r *Registry) Release(key, by string) {
	if had, ok := r.state.IDs.Reserved[key]; ok && had.By == by {
		r.owner.Decide(journal.Op{Kind: journal.ReserveID, Line: key})
	}
}

// forgetReservations drops those of publishers that have died. That needs no operation: the next leader drops them too.
func (r *Registry) forgetReservations() {
	now := r.owner.Now()
	maps.DeleteFunc(r.state.IDs.Reserved, func(_ string, had journal.Reservation) bool { return had.Until <= now })
}
