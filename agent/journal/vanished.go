package journal

import (
	"maps"
	"math/bits"
	"slices"
)

// maxFinishedRuns bounds Stream.Spared, which every record carries. The oldest runs are the least likely to come back.
const maxFinishedRuns = 16

// NoteFirst notes that the stream now begins at a sequence. Call it before anything below that is taken for finished.
func (s *State) NoteFirst(first uint64) {
	if s.Stream == nil {
		return
	}
	from := s.Finished.nextMissing(max(s.Stream.Origin, s.Stream.Vanished.To, 1), first)
	if from >= first {
		return
	}
	changed := *s.Stream // records under way share the old value
	changed.Spared = slices.Clone(changed.Spared)
	for chunks := slices.Sorted(maps.Keys(s.Finished.chunks)); from < first; {
		to := s.Finished.nextPresent(chunks, from, first)
		changed.addVanished(Span{from, to})
		from = s.Finished.nextMissing(to, first)
	}
	s.Stream = &changed
}

// addVanished adds a run of messages behind those that have vanished.
func (s *Stream) addVanished(run Span) {
	switch v := &s.Vanished; {
	case v.To == 0:
		v.From = run.From
	case v.To < run.From:
		s.Spared = append(s.Spared[max(len(s.Spared)+1-maxFinishedRuns, 0):], [2]uint64{v.To - v.From, run.From - v.To})
	}
	s.Vanished.To = run.To
}

// cutVanished forgets the vanished messages from a sequence on.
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

// Suspect returns the first vanished sequence that the evidence does not rule out, or 0. Unless the stream has a message there, raise
// Evidence.Gone to the next one that it has, and ask again.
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

// nextMissing returns the first sequence from seq on that is not in the set. It stops looking at limit.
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

// nextPresent returns the first sequence behind a missing one that is in the set, or limit if that comes first. chunks are the set's, in order.
func (s *Set) nextPresent(chunks []uint64, seq, limit uint64) uint64 {
	at, _ := slices.BinarySearch(chunks, seq/chunkBits)
	for _, k := range chunks[at:] {
		if next, found := s.chunks[k].next(max(seq, k*chunkBits), 0); found {
			return min(next, limit)
		}
	}
	return limit
}

// next returns the first sequence from seq on whose bit differs from that in skip. If the chunk has none, it returns the next chunk's first.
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
