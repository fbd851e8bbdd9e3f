package journal

import (
	"maps"
	"math/bits"
	"slices"
)

// maxFinishedRuns is the maximum length of Stream.Spared, which every record carries. The oldest runs are dropped
// first, because they are the least likely to reappear.
const maxFinishedRuns = 16

// NoteFirst records that the stream now begins at first, and adds the unfinished sequences below it to
// [Stream.Vanished]. Call it before those sequences are marked as finished.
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

// addVanished extends s.Vanished to the end of run, a later range of messages that left the stream unfinished. It adds
// the finished messages in between to s.Spared.
func (s *Stream) addVanished(run Span) {
	switch v := &s.Vanished; {
	case v.To == 0:
		v.From = run.From
	case v.To < run.From:
		s.Spared = append(s.Spared[max(len(s.Spared)+1-maxFinishedRuns, 0):], [2]uint64{v.To - v.From, run.From - v.To})
	}
	s.Vanished.To = run.To
}

// cutVanished shrinks s.Vanished and s.Spared, so that they cover no sequence at or above from.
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

// Suspect returns the first sequence that left the stream unfinished and, as far as the evidence shows, may have
// reappeared. It returns 0 if there is none. If the stream has no message at that sequence, set e.Gone to the next
// stored sequence and call Suspect again.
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

// nextPresent returns the first sequence after seq that is in the set, or limit if that is lower. seq itself must be
// missing from the set. chunks lists the set's chunk numbers in ascending order.
func (s *Set) nextPresent(chunks []uint64, seq, limit uint64) uint64 {
	at, _ := slices.BinarySearch(chunks, seq/chunkBits)
	for _, k := range chunks[at:] {
		if next, found := s.chunks[k].next(max(seq, k*chunkBits), 0); found {
			return min(next, limit)
		}
	}
	return limit
}

// next searches the chunk from seq on. With skip 0 it finds the first present sequence, and with all bits of skip set
// it finds the first missing one. If there is none, it returns the first sequence of the next chunk and false.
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
