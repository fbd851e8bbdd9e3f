package journal

import (
	"encoding/json"
	"maps"
	"strconv"
)

// Sources records how far JetStream has copied each source stream into the queue, so that the leader can recognize
// messages that are copied twice. That can happen because JetStream derives its own position from the copies in the
// queue, and the leader deletes those copies when their jobs are finished.
type Sources struct {
	// Scanned is the queue's sequence up to which every message is reflected in Positions.
	Scanned uint64 `json:"scanned,omitempty"`
	// Positions has an entry for each source, by its stream and subject.
	Positions map[string]SourcePosition `json:"positions,omitempty"`
}

// SourcePosition identifies the newest message that was copied from one source stream. The zero value means that
// nothing was copied.
type SourcePosition struct {
	// Seq is the message's sequence in the source stream.
	Seq uint64 `json:"seq,omitempty"`
	// Copy identifies the message's copy in the queue.
	Copy Mark `json:"copy,omitzero"`
	// Identity distinguishes the source stream from an earlier stream with the same name. Servers before 2.15 do not
	// provide it.
	Identity string `json:"identity,omitempty"`
	// Defined is true once the source has appeared in the queue's definition. JetStream can start copying before the
	// leader has that definition.
	Defined bool `json:"defined,omitempty"`
	// Copies counts the events that a subscription has copied. It is 0 for other sources.
	Copies uint64 `json:"copies,omitempty"`
	// EventID distinguishes the event from a later event with the same sequence. It is 0 for other sources, and if it
	// is unknown.
	EventID uint64 `json:"event_id,omitempty"`
	// Restarts counts how often JetStream has gone back, and copied other messages under sequences that it had copied before.
	Restarts uint64 `json:"restarts,omitempty"`
}

// Subscription is the key in [Sources.Positions] for the events that a queue subscribes to. It cannot collide with
// another key, because all others contain a space.
const Subscription = "subscribe"

// IsZero reports whether s is empty, so that a snapshot can omit it.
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

// cut updates the positions after the queue's stream has lost its messages from seq on. It forgets the position of each
// source whose newest copied message was among them. The lost messages are then accepted when JetStream copies them
// again, instead of being dropped as duplicates.
func (s *Sources) cut(seq uint64) {
	before := len(s.Positions)
	maps.DeleteFunc(s.Positions, func(_ string, p SourcePosition) bool { return p.Copy.Seq >= seq })
	s.Scanned = min(s.Scanned, seq-1)
	if len(s.Positions) < before { // scan again: the copies that are still stored give an earlier position
		s.Scanned = 0
	}
}

// appendSource appends the JSON object for a Source or Scanned operation to b, without its closing brace.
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
