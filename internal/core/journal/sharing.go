package journal

import "strconv"

// PartsPerSlot is the number of units of Sharing.QuietSlots in one slot.
const PartsPerSlot = 100

// Sharing is what a leader has learnt for fair_share.spare_slots. Without it, a tenant whose jobs hang would take the
// kept slots after each restart. It is only a hint.
type Sharing struct {
	QuietSlots int64   `json:"quiet"` // the slots that quiet tenants usually hold, times PartsPerSlot
	SharedAt   Instant `json:"at"`    // when a second tenant last had a job
}

// appendTo appends the hint to a record's JSON, unless the queue has never been shared.
func (s Sharing) appendTo(b []byte) []byte {
	if s.SharedAt == 0 {
		return b
	}
	b = strconv.AppendInt(append(b, `,"sharing":{"quiet":`...), s.QuietSlots, 10)
	return append(strconv.AppendInt(append(b, `,"at":`...), int64(s.SharedAt), 10), '}')
}
