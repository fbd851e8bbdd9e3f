package journal

import (
	"maps"
	"math/bits"
	"slices"
)

// maxFinishedRuns is the maximum length of Stream.Spared, which every record carries. The oldest runs are dropped
// first, because they are the least likely to reappear.
const maxFinishedRuns = 16

// NoteFirst tells the state the stream's current first sequence. Any unfinished job before that sequence has
// disappeared from the stream, so NoteFirst adds it to [Stream.Vanished]. Call it before those jobs are marked as
// finished.
func (s *State) NoteFirst(first uint64) {
	if s.Stream == nil {
		return
	}
	from := s.Finished.nextMissing(max(s.Stream.Origin, s.Stream.Vanished.To, 1), first)
	if from >= first {
		return
	}
	changed := *s.Stream // copy it, because records that are being written share the old value
	changed.Spared = slices.Clone(changed.Spared)
	for chunks := slices.Sorted(maps.Keys(s.Finished.chunks)); from < first; {
		to := s.Finished.nextPresent(chunks, from, first)
		changed.addVanished(Span{from, to})
		from = s.Finished.nextMissing(to, first)
	}
	s.Stream = &changed
}

// addVanished records a further range of messages that disappeared from the stream while unfinished. It extends
// s.Vanished to the end of that range. The messages between the old end and the new range had finished normally, so it
// lists them in s.Spared as exceptions.
func (s *Stream) addVanished(run Span) {
	switch v := &s.Vanished; {
	case v.To == 0:
		v.From = run.From
	case v.To < run.From:
		s.Spared = append(s.Spared[max(len(s.Spared)+1-maxFinishedRuns, 0):], [2]uint64{v.To - v.From, run.From - v.To})
	}
	s.Vanished.To = run.To
}

// cutVanished removes the given sequence and all higher ones from the record of messages that disappeared while
// unfinished (s.Vanished and s.Spared).
func (s *Stream) cutVanished(from uint64) {
	v := &s.Vanished
	v.To = min(v.To, from)
	for n := len(s.Spared); n > 0 && v.From+s.Spared[n-1][0]+s.Spared[n-1][1] >= v.To; n-- {
		v.To, s.Spared = min(v.To, v.From+s.Spared[n-1][0]), s.Spared[:n-1]
	}
	if v.To <= v.From {
		*v, s.Spared = Span{}, nil
	}
}

// Suspect helps a new leader check whether messages that disappeared from the stream while unfinished are back. It
// returns the first such sequence that the evidence has not ruled out yet, or 0 if there is none.
//
// The caller should read the stream at that sequence. If no message is there, set e.Gone to the next stored sequence,
// and call Suspect again.
func (s *State) Suspect(e *Evidence) uint64 {
	known := s.Stream
	if known == nil || known.Origin != e.Origin {
		return 0
	}
	seq := max(e.First, e.Gone, known.Vanished.From)
	for _, run := range known.Spared {
		if from := known.Vanished.From + run[0]; from <= seq {
			seq = max(seq, from+run[1])
		}
	}
	if seq >= known.Vanished.To {
		return 0
	}
	return seq
}

// nextMissing returns the first sequence at or above seq that is not in the set. It stops searching at limit, so a
// result of limit or more means that none was found.
func (s *Set) nextMissing(seq, limit uint64) uint64 {
	for seq = max(seq, s.floor); seq < limit; {
		c := s.chunks[seq/chunkBits]
		if c == nil {
			break
		}
		var found bool
		if seq, found = c.next(seq, ^uint64(0)); found {
			break
		}
	}
	return seq
}

// nextPresent returns the first sequence after seq that is in the set, capped at the limit. seq itself must be missing
// from the set. The chunks argument must list the keys of s.chunks in ascending order.
func (s *Set) nextPresent(chunks []uint64, seq, limit uint64) uint64 {
	at, _ := slices.BinarySearch(chunks, seq/chunkBits)
	for _, k := range chunks[at:] {
		if next, found := s.chunks[k].next(max(seq, k*chunkBits), 0); found {
			return min(next, limit)
		}
	}
	return limit
}

// next searches the chunk's bitmap, starting at seq. Pass 0 for "skip" to find the first sequence that is present, or a
// word with all bits set to find the first one that is missing. If the search finds nothing, it returns the first
// sequence of the next chunk, and false.
func (c *chunk) next(seq, skip uint64) (next uint64, found bool) {
	end := (seq/chunkBits + 1) * chunkBits
	if c == fullChunk && skip != 0 {
		return end, false
	}
	for ; seq < end; seq += 64 - seq%64 {
		if word := (c[seq%chunkBits/64] ^ skip) >> (seq % 64); word != 0 {
			return seq + uint64(bits.TrailingZeros64(word)), true
		}
	}
	return end, false
}
