package journal

import (
	"encoding/json"
	"time"
)

// Stream identifies the stream that a journal describes. A sequence means nothing without it: an operator can put a backup, or a
// different stream, under the same name.
//
// Every record of a serving leader carries it. Agents that do not know the field ignore it, and their records clear it, because they
// may have moved on to another stream.
type Stream struct {
	// Origin is the stream's first_seq setting, which survives backup and restore. Fairlead sets it to the time of creation in
	// microseconds. It is 0 for a stream that somebody else created.
	Origin uint64 `json:"origin,omitempty"`
	// Created is the server's creation time of this copy in Unix microseconds. A restore may change it.
	Created int64 `json:"created,omitempty"`
	// Vanished covers the messages that left the stream unfinished, for example in an operator's purge. They count as finished
	// only while they stay away.
	Vanished Span `json:"vanished,omitzero"`
	// Spared are the latest runs of finished messages that lie among them, as pairs of a distance from Vanished.From and a length.
	// Without it, all of Vanished is suspected.
	Spared [][2]uint64 `json:"spared,omitempty"`
	// Fork is where the stream last lost its end. A message from Fork.Seq on that was stored by Fork.At belongs to the lost
	// history, and the journal describes another message under its sequence.
	Fork Mark `json:"fork,omitzero"`
	// Skew is how far the server's clock was ahead of the leader's when the term began, in milliseconds.
	Skew int64 `json:"skew,omitempty"`
	// Losses counts the jobs that the stream has lost.
	Losses Losses `json:"losses,omitzero"`
}

// Span is the sequences from From up to, but not including, To.
type Span struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Evidence describes the stream that a new leader finds. A zero Mark means that there is no such message.
type Evidence struct {
	Origin      uint64
	Created     int64
	First, Last uint64
	Later       Mark // the first message stored after State.Seen.At
	AtSeen      Mark // the first message from State.Seen.Seq on; see [State.Probes]
	AtFork      Mark // the first message from Stream.Fork.Seq on
	AtKept      Mark // the first message from [State.Kept] on
	// Gone is a sequence below which no vanished message is stored; see [State.Suspect].
	Gone uint64
	// Now is the time by the server's clock, at some moment between Asked and Answered by the leader's.
	Now, Asked, Answered time.Time
	// Restart is the least time that a server's restart takes. If its clock goes back by less, new messages are still the later ones.
	Restart time.Duration
}

// skew returns the value for Stream.Skew that agrees with the evidence and is nearest to a known one.
func (e *Evidence) skew(known int64) int64 {
	if e.Now.IsZero() {
		return known
	}
	return min(max(known, e.Now.Sub(e.Answered).Milliseconds()), e.Now.Sub(e.Asked).Milliseconds())
}

// skew returns the Skew of a stream that may be unknown.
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

// Probes returns the sequences to read for Evidence.AtSeen and Evidence.AtFork. 0 means that the read is not needed.
func (s *State) Probes(e *Evidence) (seen, fork uint64) {
	switch {
	case s.Stream == nil:
		return s.Seen.Seq, 0
	case s.Stream.Origin != e.Origin:
		return 0, 0
	}
	return s.Seen.Seq, s.Stream.Fork.Seq
}

// Kept returns the sequence to read for Evidence.AtKept, once the rest of the evidence is there: the newest one that a cut leaves.
// It is 0 if there will be no cut.
func (s *State) Kept(e *Evidence) uint64 {
	from, why := s.mismatch(e)
	if why == "" {
		return 0
	}
	return min(s.Seen.Seq, from-1)
}

// Bind makes the state describe the stream that was found. It forgets every message that it cannot vouch for, so that a doubt repeats
// work and never loses any. It returns the Cut that it applied, which the next record must carry, or nil when everything matches.
func (s *State) Bind(e *Evidence) (*Op, Mismatch) {
	from, why := s.mismatch(e)
	clockWentBack, fork := s.clockWentBack(e), from
	if s.clockFellBehind(e) { // the cut is wider than the loss may be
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

// updateSeenTime gives Seen the stored time of its own message, if that is the one found. A cut changes only its sequence.
func (s *State) updateSeenTime(found Mark) {
	if found.Seq == s.Seen.Seq && found.Seq > 0 {
		s.Seen = found
	}
}

// seenIsIntact reports whether the newest message that the journal knows is still stored. That vouches for all older ones, whatever the
// server's clock has done.
func (s *State) seenIsIntact(e *Evidence) bool { return e.AtSeen.Seq > 0 && e.AtSeen.Is(s.Seen) }

// seenIsReused reports whether another message has the sequence of the newest one that the journal knows. Right after a cut, an older agent
// has left the time of a lost message in Seen.
func (s *State) seenIsReused(e *Evidence) bool {
	justCut := s.Stream != nil && s.Stream.Fork.Seq == s.Seen.Seq+1
	return e.AtSeen.Seq > 0 && e.AtSeen.Seq == s.Seen.Seq && !s.seenIsIntact(e) && !justCut
}

// clockWentBack reports whether the server's own times show that new messages may bear earlier ones than those that the journal knows.
func (s *State) clockWentBack(e *Evidence) bool {
	return !e.Now.IsZero() && e.Now.Before(s.Seen.At) || s.seenIsReused(e) && e.AtSeen.At.Before(s.Seen.At)
}

// clockFellBehind reports whether the server's clock is further behind this leader's than it was behind the last one's. The leaders'
// clocks may be the cause, so that proves no loss. It only widens the cut for one.
func (s *State) clockFellBehind(e *Evidence) bool {
	known := s.Stream.skew()
	return e.skew(known) < known-e.Restart.Milliseconds()
}

// removedNewest reports whether the journal accounts for the absence of its newest message.
func (s *State) removedNewest() bool {
	return s.Seen.Seq == 0 || s.Finished.Has(s.Seen.Seq) && !s.Remains.has(s.Seen.Seq)
}

// lostByTime returns where the stream's history leaves the journal's, if the server's clock has not gone back.
func (s *State) lostByTime(e *Evidence) uint64 {
	if e.Later.Seq > 0 && e.Later.Seq <= s.Seen.Seq {
		return min(e.Last+1, e.Later.Seq)
	}
	return e.Last + 1
}

// lostFrom returns from which sequence on the stream may have other messages than the journal knows; 0 if it has lost none. Equal
// marks say whether it has. Times only narrow down where, and stand in when the newest message has been removed.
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

// mismatch returns the first sequence that the state is wrong about.
func (s *State) mismatch(e *Evidence) (from uint64, why Mismatch) {
	from = e.Last + 1
	if lost := s.lostFrom(e); lost > 0 {
		from, why = lost, LostEnd
	} else if s.Finished.hasFrom(from) { // an older leader has believed a header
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
