package journal

import (
	"encoding/json"
	"time"
)

// Stream identifies the stream that a journal describes. A sequence means nothing without this identity, because an
// operator can restore a backup, or create a different stream, under the same name.
//
// Every record of a serving leader carries it. Older agents ignore the field, and their records clear it. That is
// intended, because such an agent may have moved on to another stream.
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

// Evidence holds what a new leader has read from the queue's stream, so that [State.Bind] can check the journal against
// it. A zero Mark means that there is no such message.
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

// skew estimates how far the server's clock is ahead of the leader's, in milliseconds. The evidence gives a range, and
// skew returns the value in that range that is nearest to known, the previous estimate.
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

// Mismatch says how a stream differs from its journal.
type Mismatch string

// The mismatches, as sentences for the log.
const (
	OtherStream Mismatch = "the queue's stream is not the one that its journal describes"
	LostEnd     Mismatch = "the NATS server has lost the end of the queue's stream"
	Revived     Mismatch = "unfinished jobs that had disappeared from the queue's stream are back"
	Foreign     Mismatch = "the queue's journal has finished messages that its stream never had"
)

// Probes returns the sequences from which the leader must read to fill in Evidence.AtSeen and Evidence.AtFork. 0 means
// that the read is not needed.
func (s *State) Probes(e *Evidence) (seen, fork uint64) {
	switch {
	case s.Stream == nil:
		return s.Seen.Seq, 0
	case s.Stream.Origin != e.Origin:
		return 0, 0
	}
	return s.Seen.Seq, s.Stream.Fork.Seq
}

// Kept returns the sequence from which the leader must read to fill in Evidence.AtKept: the newest sequence that
// [State.Bind] will keep. Call it once the rest of the evidence is complete. It returns 0 if Bind will cut nothing.
func (s *State) Kept(e *Evidence) uint64 {
	from, why := s.mismatch(e)
	if why == "" {
		return 0
	}
	return min(s.Seen.Seq, from-1)
}

// Bind reconciles the state with the stream that a new leader has found, and records that stream's identity. If the
// evidence shows a mismatch, Bind forgets every message from the first sequence that may be affected. It may forget
// more than was lost. That is safe, because a forgotten message that is still stored just runs again: a wide cut can
// repeat work, but never lose it.
//
// Bind returns the Cut that it has applied, which the next record must carry, and the reason. It returns nil and "" if
// the evidence shows no mismatch.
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

// updateSeenTime corrects the stored time in s.Seen from found, if found has the same sequence. It is needed because a
// cut lowers only the sequence of s.Seen.
func (s *State) updateSeenTime(found Mark) {
	if found.Seq == s.Seen.Seq && found.Seq > 0 {
		s.Seen = found
	}
}

// seenIsIntact reports whether the stream still has the newest message that the journal knows, with the same stored
// time. If so, no older sequence can have been reused either, whatever the server's clock has done.
func (s *State) seenIsIntact(e *Evidence) bool { return e.AtSeen.Seq > 0 && e.AtSeen.Is(s.Seen) }

// seenIsReused reports whether a different message now has the sequence of the newest message that the journal knows.
// It returns false right after a cut, because an older agent leaves the time of a lost message in s.Seen then.
func (s *State) seenIsReused(e *Evidence) bool {
	justCut := s.Stream != nil && s.Stream.Fork.Seq == s.Seen.Seq+1
	return e.AtSeen.Seq > 0 && e.AtSeen.Seq == s.Seen.Seq && !s.seenIsIntact(e) && !justCut
}

// clockWentBack reports whether the server's own timestamps show that its clock went back. New messages may then have
// earlier stored times than messages that the journal knows.
func (s *State) clockWentBack(e *Evidence) bool {
	return !e.Now.IsZero() && e.Now.Before(s.Seen.At) || s.seenIsReused(e) && e.AtSeen.At.Before(s.Seen.At)
}

// clockFellBehind reports whether the server's clock has fallen back by more than e.Restart relative to the leader's
// clock, compared with the previous term. A difference between the two leaders' clocks may be the cause, so this does
// not prove that messages were lost. It only widens the cut for a loss that other evidence shows.
func (s *State) clockFellBehind(e *Evidence) bool {
	known := s.Stream.skew()
	return e.skew(known) < known-e.Restart.Milliseconds()
}

// removedNewest reports whether the newest message that the journal knows was finished and deleted on purpose, or there
// is none. Its absence from the stream is then no sign of a loss.
func (s *State) removedNewest() bool {
	return s.Seen.Seq == 0 || s.Finished.Has(s.Seen.Seq) && !s.Remains.has(s.Seen.Seq)
}

// lostByTime returns the first sequence at which the stream may differ from the journal, assuming that the server's
// clock has not gone back. A known sequence must have been reused if its message was stored after the journal's newest
// message. Without such a message, the result is the sequence after the stream's last.
func (s *State) lostByTime(e *Evidence) uint64 {
	if e.Later.Seq > 0 && e.Later.Seq <= s.Seen.Seq {
		return min(e.Last+1, e.Later.Seq)
	}
	return e.Last + 1
}

// lostFrom returns the first sequence that the stream may have lost and reused, or 0 if the evidence shows no loss.
// Comparing the journal's newest message with the stored one shows whether there was a loss. Stored times only narrow
// down where it began, and replace that comparison if the newest message was deleted.
//
// The times cannot locate a loss if the server's clock has gone back or fallen behind. If there is a sign of a loss
// then, lostFrom distrusts every stored message. A clock that has changed is not such a sign by itself.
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

// mismatch compares the state with the evidence, and returns the first sequence about which the state is wrong, and
// why. why is "" if the stream matches the journal.
func (s *State) mismatch(e *Evidence) (from uint64, why Mismatch) {
	from = e.Last + 1
	if lost := s.lostFrom(e); lost > 0 {
		from, why = lost, LostEnd
	} else if s.Finished.hasFrom(from) { // an older leader trusted a sequence in a message's header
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
