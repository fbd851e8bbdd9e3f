package journal

import (
	"encoding/json"
	"maps"
	"strconv"
)

// Sources records how far JetStream has copied other streams into the queue. JetStream derives that from the stored copies, and the
// cleaner removes those. Versions without this record skip it, and deliver whatever is copied again.
type Sources struct {
	// Scanned is the sequence of the queue up to which every message is reflected in Positions.
	Scanned uint64 `json:"scanned,omitempty"`
	// Positions has an entry for each source, by its stream and subject.
	Positions map[string]SourcePosition `json:"positions,omitempty"`
}

// SourcePosition is the newest message that was copied from one source. The zero value has copied nothing.
type SourcePosition struct {
	// Seq is the message's sequence in the source stream.
	Seq uint64 `json:"seq,omitempty"`
	// Copy is its copy in the queue.
	Copy Mark `json:"copy,omitzero"`
	// Identity tells the source stream from an earlier one of its name. Servers before 2.15 give none.
	Identity string `json:"identity,omitempty"`
	// Defined is true once a definition of the queue has had the source. JetStream can start to copy before the leader has that.
	Defined bool `json:"defined,omitempty"`
	// Copies counts the events that a subscription has copied. It is 0 for other sources.
	Copies uint64 `json:"copies,omitempty"`
	// EventID tells the event from a later one with its sequence. It is 0 for other sources, and if it is unknown.
	EventID uint64 `json:"event_id,omitempty"`
	// Restarts counts how often JetStream has gone back, and copied other messages under sequences that it had copied before.
	Restarts uint64 `json:"restarts,omitempty"`
}

// Subscription is the key in [Sources.Positions] of the events that a queue subscribes to. All other keys have a space.
const Subscription = "subscribe"

// IsZero reports whether a snapshot can leave the sources out.
func (s Sources) IsZero() bool { return s.Scanned == 0 && len(s.Positions) == 0 }

func (s *Sources) apply(op *Op) {
	switch {
	case op.Kind == Scanned:
		s.Scanned = op.Seq
	case op.Position == nil:
		delete(s.Positions, op.Line)
	case s.Positions == nil:
		s.Positions = map[string]SourcePosition{op.Line: *op.Position}
	default:
		s.Positions[op.Line] = *op.Position
	}
}

// cut forgets the positions that rest on copies from a sequence on. Those copies are lost, so their messages have to be copied again.
func (s *Sources) cut(seq uint64) {
	before := len(s.Positions)
	maps.DeleteFunc(s.Positions, func(_ string, p SourcePosition) bool { return p.Copy.Seq >= seq })
	s.Scanned = min(s.Scanned, seq-1)
	if len(s.Positions) < before { // the copies that are still stored give an earlier position
		s.Scanned = 0
	}
}

// appendSource opens the group of a Source or a Scanned.
func appendSource(b []byte, op *Op) []byte {
	if op.Kind == Scanned {
		return strconv.AppendUint(append(b, `{"scanned":`...), op.Seq, 10)
	}
	b = appendString(append(b, `{"source":`...), op.Line)
	if op.Position == nil {
		return b
	}
	text, _ := json.Marshal(op.Position) // cannot fail: numbers, a string and a time
	return append(append(b, `,"position":`...), text...)
}
