package journal

import (
	"encoding/json"
	"time"
)

// Stream identifies the JetStream stream that a journal describes. The stream's name is not enough, because an operator
// can restore a backup or create a different stream under the same name, and the same sequences then refer to other
// messages.
//
// Every record that a serving leader writes carries this identity. The records of early versions lack it, which clears it
// from the state. That is intended, because their writer might have switched to another stream.
type Stream struct {
	// Origin is the stream's first_seq setting, which survives backup and restore. Fairlead sets it to the time of
	// creation in microseconds. It is 0 for a stream that Fairlead did not create.
	Origin uint64 `json:"origin,omitempty"`
	// Created is the server's creation time of this copy in Unix microseconds. A restore may change it.
	Created int64 `json:"created,omitempty"`
	// Vanished spans the messages that left the stream unfinished, for example in an operator's purge. They count as
	// finished only as long as they do not reappear.
	Vanished Span `json:"vanished,omitzero"`
	// Spared lists the latest runs of finished messages inside Vanished, which the search for reappeared messages
	// skips. Each run is an offset from Vanished.From and a length. Without it, every sequence in Vanished is checked.
	Spared [][2]uint64 `json:"spared,omitempty"`
	// Fork marks where the stream last lost its end. A message from Fork.Seq on that was stored by Fork.At belongs to
	// the lost history, and the journal describes a different message under its sequence.
	Fork Mark `json:"fork,omitzero"`
	// Skew is how far the server's clock was ahead of the leader's when the term began, in milliseconds.
	Skew int64 `json:"skew,omitempty"`
	// Losses counts the jobs that the stream has lost.
	Losses Losses `json:"losses,omitzero"`
}

// Span is the half-open range of sequences [From, To).
type Span struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Evidence holds what a new leader has read from the queue's stream, so that [State.Bind] can check that the journal
// still matches the stream. A zero [Mark] in a field means that the read found no such message.
type Evidence struct {
	Origin      uint64
	Created     int64
	First, Last uint64
	Later       Mark // the first message stored after State.Seen.At
	AtSeen      Mark // the first message from State.Seen.Seq on; see [State.Probes]
	AtFork      Mark // the first message from Stream.Fork.Seq on
	AtKept      Mark // the first message from [State.Kept] on
	// Gone is a sequence below which none of the messages in Stream.Vanished is stored; see [State.Suspect].
	Gone uint64
	// Now is a reading of the server's clock. It was taken between Asked and Answered, which are on the leader's clock.
	Now, Asked, Answered time.Time
	// Restart is the minimum time that a server's restart takes. If the server's clock goes back by less, new messages
	// still get later times than the old ones.
	Restart time.Duration
}

// skew estimates how far the server's clock is ahead of the leader's, in milliseconds. The evidence only narrows the
// difference down to a range. The argument is the previous estimate, and the result is the value in that range that is
// nearest to it.
func (e *Evidence) skew(known int64) int64 {
	if e.Now.IsZero() {
		return known
	}
	return min(max(known, e.Now.Sub(e.Answered).Milliseconds()), e.Now.Sub(e.Asked).Milliseconds())
}

// skew returns s.Skew, or 0 if s is nil.
func (s *Stream) skew() int64 {
	if s == nil {
		return 0
	}
	return s.Skew
}

// Mismatch says in what way the queue's stream differs from what the journal has recorded about it.
type Mismatch string

// The mismatches, as sentences for the log.
const (
	OtherStream Mismatch = "the queue's stream is not the one that its journal describes"
	LostEnd     Mismatch = "the NATS server has lost the end of the queue's stream"
	Revived     Mismatch = "unfinished jobs that had disappeared from the queue's stream are back"
	Foreign     Mismatch = "the queue's journal has finished messages that its stream never had"
)

// Probes returns the two sequences at which a new leader must read the stream, to check it against the journal. The
// results of those reads go into Evidence.AtSeen and Evidence.AtFork. A sequence of 0 means that the read is not
// needed.
func (s *State) Probes(e *Evidence) (seen, fork uint64) {
	switch {
	case s.Stream == nil:
		return s.Seen.Seq, 0
	case s.Stream.Origin != e.Origin:
		return 0, 0
	}
	return s.Seen.Seq, s.Stream.Fork.Seq
}

// Kept returns the newest sequence that the state will still know after [State.Bind] has discarded the part that no
// longer matches the stream. It returns 0 if Bind will discard nothing. Call it once the rest of the evidence is
// complete, and then read the stream at the returned sequence to fill in Evidence.AtKept.
func (s *State) Kept(e *Evidence) uint64 {
	from, why := s.mismatch(e)
	if why == "" {
		return 0
	}
	return min(s.Seen.Seq, from-1)
}

// Bind reconciles the state with the stream that a new leader has found, and records that stream's identity.
//
// If the evidence shows a mismatch, Bind forgets every message from the first sequence that might be affected. It can
// forget more messages than the stream has lost. That is safe, because a forgotten message that is still stored just
// runs again: work can be repeated, but is never lost.
//
// Bind returns the [Cut] operation that it has applied, and the kind of mismatch. The caller must write that operation
// in the next record. If there is no mismatch, Bind returns nil and "".
func (s *State) Bind(e *Evidence) (*Op, Mismatch) {
	from, why := s.mismatch(e)
	clockWentBack, fork := s.clockWentBack(e), from
	if s.clockFellBehind(e) { // the cut may be wider than the loss
		fork = s.lostByTime(e)
	}
	bound := Stream{Origin: e.Origin, Created: e.Created, Skew: e.skew(s.Stream.skew()), Losses: s.lossesAfter(e, from, why)}
	if s.Stream != nil && why != OtherStream {
		bound.Vanished, bound.Spared, bound.Fork = s.Stream.Vanished, s.Stream.Spared, s.Stream.Fork
	}
	s.Stream = &bound
	if why == "" {
		s.updateSeenTime(e.AtSeen)
		return nil, ""
	}
	bound.cutVanished(from)
	if from <= bound.Fork.Seq {
		bound.Fork = Mark{}
	}
	if why == LostEnd && !clockWentBack {
		bound.Fork = Mark{Seq: fork, At: s.Seen.At}
		if restored := time.UnixMicro(e.Created).UTC(); e.Later.Seq == 0 && restored.After(s.Seen.At) {
			bound.Fork.At = restored
		}
	}
	cut := &Op{Kind: Cut, Seq: from}
	s.Apply(cut)
	s.updateSeenTime(e.AtKept)
	return cut, why
}

// updateSeenTime corrects the stored time in s.Seen, the newest known message, using a message that was read from the
// stream. It does nothing unless both have the same sequence. The correction is needed because a [Cut] operation lowers
// the sequence in s.Seen, but leaves its time unchanged.
func (s *State) updateSeenTime(found Mark) {
	if found.Seq == s.Seen.Seq && found.Seq > 0 {
		s.Seen = found
	}
}

// seenIsIntact reports whether the stream still has the newest message that the journal knows, with the same stored
// time. If it does, the stream cannot have lost and reused any older sequence either, even if the server's clock has
// jumped.
func (s *State) seenIsIntact(e *Evidence) bool { return e.AtSeen.Seq > 0 && e.AtSeen.Is(s.Seen) }

// seenIsReused reports whether the stream now has a different message under the sequence of s.Seen, the newest message
// that the journal knows. It compares their stored times.
//
// It returns false directly after a [Cut] operation. In the records of early versions, a cut lowers the sequence in s.Seen
// but keeps the time of a lost message, so different times prove nothing then.
func (s *State) seenIsReused(e *Evidence) bool {
	justCut := s.Stream != nil && s.Stream.Fork.Seq == s.Seen.Seq+1
	return e.AtSeen.Seq > 0 && e.AtSeen.Seq == s.Seen.Seq && !s.seenIsIntact(e) && !justCut
}

// clockWentBack reports whether the server's own timestamps show that its clock went back. New messages may then have
// earlier stored times than messages that the journal knows.
func (s *State) clockWentBack(e *Evidence) bool {
	return !e.Now.IsZero() && e.Now.Before(s.Seen.At) || s.seenIsReused(e) && e.AtSeen.At.Before(s.Seen.At)
}

// clockFellBehind reports whether the server's clock seems to have been set back since the previous leader's election.
// It compares the server's offset from the leader's clock then and now, and returns true if the offset has dropped by
// more than e.Restart.
//
// The drop could also come from a difference between the two leaders' clocks, so it does not prove that messages were
// lost. It only makes the state forget more messages when other evidence shows a loss.
func (s *State) clockFellBehind(e *Evidence) bool {
	known := s.Stream.skew()
	return e.skew(known) < known-e.Restart.Milliseconds()
}

// removedNewest reports whether the journal expects its newest message to be absent from the stream, because that
// message was finished and deleted. It also returns true if the journal knows no message. In both cases, failing to
// find the message is no sign of a loss.
func (s *State) removedNewest() bool {
	return s.Seen.Seq == 0 || s.Finished.Has(s.Seen.Seq) && !s.Remains.Has(s.Seen.Seq)
}

// lostByTime uses stored times to find the first sequence at which the stream might differ from the journal. It assumes
// that the server's clock has not gone back.
//
// If a sequence that the journal knows now holds a message that was stored later than the journal's newest message, the
// stream must have reused that sequence, so lostByTime returns it. Otherwise it returns the stream's last sequence plus
// one.
func (s *State) lostByTime(e *Evidence) uint64 {
	if e.Later.Seq > 0 && e.Later.Seq <= s.Seen.Seq {
		return min(e.Last+1, e.Later.Seq)
	}
	return e.Last + 1
}

// lostFrom returns the first sequence that the stream might have lost and reused, or 0 if the evidence shows no loss.
//
// Whether there was a loss is decided by comparing the journal's newest message with the message that the stream has
// under that sequence. The stored times of other messages only narrow down where the loss began. They decide by
// themselves only if the newest message was deleted.
//
// Stored times cannot locate a loss if the server's clock has gone back or fallen behind. If there is also a sign of a
// loss in that case, lostFrom treats the whole stream as affected. A changed clock alone is not a sign of a loss.
func (s *State) lostFrom(e *Evidence) uint64 {
	if s.seenIsIntact(e) && e.Last+1 >= s.Finished.Floor() {
		return 0
	}
	from := s.lostByTime(e)
	switch {
	case from > s.Seen.Seq && from >= s.Finished.Floor() && !s.seenIsReused(e) && (s.removedNewest() || !s.clockWentBack(e)):
		return 0
	case s.clockWentBack(e) || s.clockFellBehind(e) || from > s.Seen.Seq && s.seenIsReused(e):
		return min(from, max(e.First, 1))
	}
	return from
}

// mismatch compares the state with what a new leader has read from the stream. It returns the first sequence about
// which the state is wrong, and the kind of mismatch. The second result is "" if the stream matches the journal.
func (s *State) mismatch(e *Evidence) (from uint64, why Mismatch) {
	from = e.Last + 1
	if lost := s.lostFrom(e); lost > 0 {
		from, why = lost, LostEnd
	} else if s.Finished.hasFrom(from) { // the records of early versions can have a sequence from a message's header
		why = Foreign
	}
	known := s.Stream
	switch {
	case known == nil && why != LostEnd:
		return from, why
	case known == nil: // without an identity, a lost end and an older stream look the same
		return 1, OtherStream
	case known.Origin != e.Origin:
		return 1, OtherStream
	case e.Origin == 0 && known.Created != e.Created && !e.AtSeen.Is(s.Seen):
		return 1, OtherStream
	}
	if back := s.Suspect(e); back > 0 && back < from {
		from, why = back, Revived
	}
	vouched := s.seenIsIntact(e) && s.Seen.Seq >= known.Fork.Seq
	if e.AtFork.Seq > 0 && !e.AtFork.At.After(known.Fork.At) && !vouched {
		from, why = min(from, known.Fork.Seq), Revived
	}
	return from, why
}

func appendStream(b []byte, s *Stream) []byte {
	if s == nil {
		return b
	}
	text, _ := json.Marshal(s) // cannot fail: numbers and a time
	return append(append(b, `,"stream":`...), text...)
}
