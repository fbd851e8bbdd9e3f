package journal

import "slices"

// sparedRuns bounds Stream.Spared, which every record carries. The oldest runs are the least likely to come back.
const sparedRuns = 16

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
	for from < first {
		to := s.Finished.nextPresent(from, first)
		changed.vanish(Span{from, to})
		from = s.Finished.nextMissing(to, first)
	}
	s.Stream = &changed
}

// vanish adds a run of messages behind those that have vanished.
func (s *Stream) vanish(run Span) {
	switch v := &s.Vanished; {
	case v.To == 0:
		v.From = run.From
	case v.To < run.From:
		s.Spared = append(s.Spared[max(len(s.Spared)+1-sparedRuns, 0):], [2]uint64{v.To - v.From, run.From - v.To})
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
	seq = max(seq, s.floor)
	for seq < limit && s.Has(seq) {
		seq++
	}
	return seq
}

// nextPresent returns the first sequence from seq on that is in the set, or limit if that comes first. It skips what lies between chunks: a
// stream can begin at any sequence.
func (s *Set) nextPresent(seq, limit uint64) uint64 {
	for seq < limit && !s.Has(seq) {
		if s.chunks[seq/chunkBits] != nil {
			seq++
			continue
		}
		next := limit
		for k := range s.chunks { // the lowest of them
			if k > seq/chunkBits {
				next = min(next, k*chunkBits)
			}
		}
		seq = next
	}
	return seq
}
