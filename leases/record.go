package leases

import (
	"encoding/json"
	"time"
)

// MaxTTL is the longest TTL that a record may have.
const MaxTTL = time.Hour

// Record is what is stored of a lease. The zero Record stands for a lease without a record, or with a deleted one.
type Record struct {
	Holder   string `json:"holder"` // the candidate that holds it, or has released it
	Released bool   `json:"released,omitempty"`
	Boot     string `json:"boot"`  // of the holder's run
	Fence    uint64 `json:"fence"` // of the tenure
	// Sent is when the record was sent, by the monotonic clock of the holder's run: only that one can tell what it means.
	Sent      time.Duration `json:"sent"`
	TTL       time.Duration `json:"ttl"`                 // how long others wait for a holder that is silent
	Successor string        `json:"successor,omitempty"` // of a released one: who is to claim it first; "" is anybody
}

// Seen is a record at the revision at which it was stored. Without a record that is the revision of the mark of its deletion, or 0.
type Seen struct {
	Revision uint64
	Record
}

// absent says that there is no record.
func (r Record) absent() bool { return r == Record{} }

// held says that the record names a holder.
func (r Record) held() bool { return !r.absent() && !r.Released }

func (r Record) encode() []byte {
	b, _ := json.Marshal(r) // cannot fail: strings and numbers
	return b
}

// decode reads a stored value. Empty means that there is no record. A value that makes no sense is waited for like any other holder.
func decode(value []byte) (r Record) {
	if len(value) == 0 {
		return Record{}
	}
	if err := json.Unmarshal(value, &r); err != nil || r.Boot == "" || r.TTL <= 0 || r.TTL > MaxTTL {
		return Record{Holder: "(unreadable)"}
	}
	return r
}
