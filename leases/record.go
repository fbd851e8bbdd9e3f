package leases

import (
	"encoding/json"
	"time"
)

// MaxTTL is the longest TTL that a record may have.
const MaxTTL = time.Hour

// Record is the value that is stored in the bucket for a lease. The zero Record means that the value is missing or was
// deleted.
type Record struct {
	Holder   string `json:"holder"` // the candidate that holds the lease, or that released it
	Released bool   `json:"released,omitempty"`
	Boot     string `json:"boot"`  // the holder's incarnation id
	Fence    uint64 `json:"fence"` // the fencing token of the holder's claim
	// Sent is the time at which the record was sent, measured from the start of the holder's Machine. Only that Machine
	// can interpret it.
	Sent      time.Duration `json:"sent"`
	TTL       time.Duration `json:"ttl"`                 // how long other candidates wait for a renewal
	Successor string        `json:"successor,omitempty"` // in a release, the candidate that should claim first; "" is any
	// Reserved is how many numbers after Fence also belong to the holder; see Config.Reserved. The stored fence is the last of
	// them, so that the next claim is higher than all of them.
	Reserved uint64 `json:"reserved,omitempty"`
}

// Seen is a lease record together with its revision in the bucket. If the record was deleted, Revision is that of the
// delete marker. If there is no marker either, Revision is 0.
type Seen struct {
	Revision uint64
	Record
}

// absent reports whether r is the zero Record, which stands for a missing or deleted record.
func (r Record) absent() bool { return r == Record{} }

// held reports whether the record names a holder that has not released the lease.
func (r Record) held() bool { return !r.absent() && !r.Released }

func (r Record) encode() []byte {
	r.Fence += r.Reserved
	b, _ := json.Marshal(r) // cannot fail: the record has only plain values
	return b
}

// decode parses a stored lease record. An empty value gives the zero Record. An invalid value gives a record with a
// placeholder holder, so that candidates wait for it to expire like any other lease.
func decode(value []byte) (r Record) {
	if len(value) == 0 {
		return Record{}
	}
	if err := json.Unmarshal(value, &r); err != nil || r.Boot == "" || r.TTL <= 0 || r.TTL > MaxTTL || r.Reserved > r.Fence {
		return Record{Holder: "(unreadable)"}
	}
	r.Fence -= r.Reserved
	return r
}
