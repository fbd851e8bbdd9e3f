package journal

import (
	"encoding/json"
	"time"
)

// Superfluous is why a job ends that never was one: a second copy of a delayed job or of a source's message, the copy of a delayed
// job that has ended, or a delayed publish of an id that was taken. Nobody is told of it.
const Superfluous = "superfluous"

// Delayed is what a leader has decided about a delayed job, which its handle names. Most delayed jobs have no entry until they are due.
// Versions without these entries skip them, and decide by the stream of delayed jobs alone.
type Delayed struct {
	Line      string  `json:"line"`
	ID        string  `json:"id,omitempty"`   // its publisher's
	Kind      string  `json:"kind,omitempty"` // of one that has ended, as are Lock and LockLimit
	Lock      string  `json:"lock,omitempty"`
	LockLimit int     `json:"lock_limit,omitempty"`
	Published Instant `json:"published,omitempty"` // 0: unknown, or not needed
	Holds     Instant `json:"holds,omitempty"`     // until when it holds its id; 0: it does not

	Entering bool   `json:"entering,omitempty"` // it may be copied into the queue
	Seq      uint64 `json:"seq,omitempty"`      // the copy that is the job now
	Why      string `json:"why,omitempty"`      // it has ended while it was delayed
	Removed  bool   `json:"removed,omitempty"`  // from the stream of delayed jobs
	// Overwrite is true if its tenant is erased, so that it must not stay on the server's disk.
	Overwrite bool `json:"overwrite,omitempty"`

	// Doubt is true if a copy may turn up that the leader does not know of, or the publisher's claim to the id may still arrive.
	Doubt bool `json:"doubt,omitempty"`
	// At and Rank are the time of the latest decision, and the queue's newest sequence then. They are 0 where nothing depends on them.
	At   Instant `json:"at,omitempty"`
	Rank uint64  `json:"rank,omitempty"`
}

// Sweep says that a version has yet to replace the jobs of its id that were published without that wish.
type Sweep struct {
	Below  uint64        `json:"below,omitempty"`  // jobs in the queue below this sequence are older
	Within time.Duration `json:"within,omitempty"` // a job that has waited for so long is not replaced; 0: always
}

func (s *State) applyDelay(op *Op) {
	if op.Delayed == nil {
		delete(s.Delayed, op.Line)
		return
	}
	s.Delayed[op.Line] = *op.Delayed
}

// cutDelayed forgets the copies from a sequence on. Their originals enter again, if they are still stored.
func (s *State) cutDelayed(seq uint64) {
	for handle, d := range s.Delayed { // order does not matter: the entries are independent
		if d.Seq >= seq {
			d.Seq, d.Doubt = 0, true
		}
		d.Rank = min(d.Rank, seq-1)
		s.Delayed[handle] = d
	}
}

// appendDelay opens the group of a Delay.
func appendDelay(b []byte, op *Op) []byte {
	b = appendString(append(b, `{"delayed":`...), op.Line)
	if op.Delayed == nil {
		return b
	}
	text, _ := json.Marshal(op.Delayed) // cannot fail: numbers and strings
	return append(append(b, `,"is":`...), text...)
}
