package ids

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// ReservedFor is how long a reservation of an id lasts. The publisher's write times out earlier, so it ends while the
// id is still reserved.
const ReservedFor = 20 * time.Second

// Reserve tries to reserve a job id (key) for one publish request (by), and reports whether that request now holds the
// reservation. Calling Reserve again renews the reservation.
//
// The reservation lets one publisher at a time check for an unfinished job with the id, and store a job if there is
// none.
func (r *Registry) Reserve(key, by string) bool {
	now := r.owner.Now()
	// A reservation that ends too far in the future was made by a leader whose clock was ahead, and is ignored.
	if had := r.state.IDs.Reserved[key]; had.By != by && had.Until > now && had.Until <= now.Add(2*ReservedFor) {
		return false
	}
	r.owner.Decide(journal.Op{Kind: journal.ReserveID, Line: key, Why: by, At: now.Add(ReservedFor)})
	return true
}

// Release ends the reservation of a job id (key). It does nothing unless the given publish request (by) holds the
// reservation.
func (r *Registry) Release(key, by string) {
	if had, ok := r.state.IDs.Reserved[key]; ok && had.By == by {
		r.owner.Decide(journal.Op{Kind: journal.ReserveID, Line: key})
	}
}

// forgetReservations drops expired reservations, which publishers leave behind when they die. It writes nothing to the
// journal, because the next leader will drop the same reservations.
func (r *Registry) forgetReservations() {
	now := r.owner.Now()
	maps.DeleteFunc(r.state.IDs.Reserved, func(_ string, had journal.Reservation) bool { return had.Until <= now })
}
