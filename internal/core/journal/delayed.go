package journal

import (
	"encoding/json"
	"maps"
	"strings"
	"time"
)

// Superfluous is the reason for finishing a message that never counted as a job. Such a message is a second copy of a
// delayed job or of a source stream's message, a copy of a delayed job that has ended, or a delayed publish whose id
// was taken. Its end is not reported to users.
const Superfluous = "superfluous"

// Delayed records the leader's decisions about one delayed job. [State.Delayed] keeps the entries by the job's handle.
// Most delayed jobs have no entry until they are due.
type Delayed struct {
	Line      string  `json:"line"`
	ID        string  `json:"id,omitempty"`   // the id that its publisher set
	Kind      string  `json:"kind,omitempty"` // Kind, Lock and LockLimit are set once the job has ended
	Lock      string  `json:"lock,omitempty"`
	LockLimit int     `json:"lock_limit,omitempty"`
	Published Instant `json:"published,omitempty"` // 0 if unknown or not needed
	Holds     Instant `json:"holds,omitempty"`     // it holds its id until this time; 0 if it does not hold it

	Entering bool   `json:"entering,omitempty"` // it may be copied into the queue
	Seq      uint64 `json:"seq,omitempty"`      // the sequence of the copy in the queue that is now the job
	Why      string `json:"why,omitempty"`      // the reason, if it ended while it was delayed
	Removed  bool   `json:"removed,omitempty"`  // it was deleted from the stream of delayed jobs
	// Overwrite is true if the job's tenant was erased, so that its message must be overwritten on the server's disk.
	Overwrite bool `json:"overwrite,omitempty"`

	// Doubt is true while an outcome is unknown: the queue may hold a copy that the leader has not seen, or the
	// publisher's claim to the id may still arrive.
	Doubt bool `json:"doubt,omitempty"`
	// At is the time of the latest decision, and Rank is the queue's newest sequence at that time. Both are 0 if no
	// rule depends on them.
	At   Instant `json:"at,omitempty"`
	Rank uint64  `json:"rank,omitempty"`
}

// Sweep describes replacement work that is still to be done. A job was published with the replace option, and has yet
// to replace the older jobs that have the same id but were published without that option.
type Sweep struct {
	Below  uint64        `json:"below,omitempty"`  // jobs in the queue below this sequence are older than the version
	Within time.Duration `json:"within,omitempty"` // a job that has waited this long is not replaced; 0 means no limit
}

func (s *State) applyDelay(op *Op) {
	if op.Delayed == nil {
		delete(s.Delayed, op.Line)
		return
	}
	s.Delayed[op.Line] = *op.Delayed
	if op.Line == FloorEntry {
		maps.DeleteFunc(s.Delayed, func(name string, d Delayed) bool { return isGone(name) && d.At <= op.Delayed.At })
	}
}

// cutDelayed updates the records of delayed jobs after the queue's stream has lost its messages from seq on. It forgets
// the copies that those jobs had in the lost range. If such a job is still in the stream of delayed jobs, it is copied
// into the queue again.
func (s *State) cutDelayed(seq uint64) {
	for handle, d := range s.Delayed { // order does not matter: the entries are independent
		if handle == FloorEntry || isGone(handle) && d.Why == "" { // a job that returns may have lost its copy
			delete(s.Delayed, handle)
			continue
		}
		if d.Seq >= seq {
			d.Seq, d.Doubt = 0, true
		}
		d.Rank = min(d.Rank, seq-1)
		s.Delayed[handle] = d
	}
}

// appendDelay appends the JSON object for a Delay operation to b, without its closing brace.
func appendDelay(b []byte, op *Op) []byte {
	b = appendString(append(b, `{"delayed":`...), op.Line)
	if op.Delayed == nil {
		return b
	}
	text, _ := json.Marshal(op.Delayed) // cannot fail: numbers and strings
	return append(append(b, `,"is":`...), text...)
}

// Two kinds of entry in [State.Delayed] say which jobs have left the stream of delayed jobs, because NATS can forget a
// deletion. Both are marked as Removed, so a leader of 1.3.0 drops them.
const (
	// FloorEntry is the name of the floor. No job that was stored and due by its At, on the server's clock, is left in the
	// stream. Published is when that stream was created.
	FloorEntry = "floor"
	// GonePrefix and a handle name a job above the floor that has left the stream. At is its due time. Why is its reason, or
	// "" if it was copied into the queue. Raising the floor deletes the entries that it passes.
	GonePrefix = "gone:"
)

func isGone(name string) bool { return strings.HasPrefix(name, GonePrefix) }
