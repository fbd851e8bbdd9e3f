package journal

import (
	"maps"
	"math/bits"
	"slices"
)

const (
	chunkBits     = 4096
	wordsPerChunk = chunkBits / 64
)

// chunk is a bitmap for 4,096 consecutive sequences of a [Set]. All full chunks point to the same value, fullChunk. The
// set of finished jobs therefore stays small even if one job remains unfinished for days while a billion others finish.
type chunk [wordsPerChunk]uint64

var fullChunk = func() *chunk {
	c := new(chunk)
	for i := range c {
		c[i] = ^uint64(0)
	}
	return c
}()

// Set is a set of sequences. It contains every sequence below a floor, and keeps the higher ones in bitmaps. The zero
// value is empty.
type Set struct {
	floor  uint64
	chunks map[uint64]*chunk
}

// Floor returns the lowest sequence that the set does not have.
func (s *Set) Floor() uint64 { return s.floor }

// Has reports whether seq is in the set.
func (s *Set) Has(seq uint64) bool {
	if seq < s.floor {
		return true
	}
	c := s.chunks[seq/chunkBits]
	return c != nil && c[seq%chunkBits/64]>>(seq%64)&1 != 0
}

// MissingBelow counts the sequences below seq that are not in the set.
func (s *Set) MissingBelow(seq uint64) uint64 { return s.MissingIn(0, seq) }

// MissingIn counts the sequences in the range [from, to) that are not in the set.
func (s *Set) MissingIn(from, to uint64) uint64 {
	from = max(from, s.floor)
	if from >= to {
		return 0
	}
	missing := to - from
	if first, last := from/chunkBits, (to-1)/chunkBits; last-first < uint64(len(s.chunks)) {
		for k := first; k <= last; k++ {
			missing -= s.chunks[k].countIn(k*chunkBits, from, to)
		}
		return missing
	}
	for k, c := range s.chunks { // order does not matter: it is a sum
		missing -= c.countIn(k*chunkBits, from, to)
	}
	return missing
}

// countIn counts the chunk's sequences in the range [from, to). base is the first sequence that the chunk covers. A nil
// chunk is empty.
func (c *chunk) countIn(base, from, to uint64) (n uint64) {
	if c == nil || to <= base {
		return 0
	}
	from, to = max(from, base)-base, min(to-base, chunkBits)
	if c == fullChunk && from < to {
		return to - from
	}
	for from < to {
		width := min(64-from%64, to-from)
		n += uint64(bits.OnesCount64(c[from/64] >> (from % 64) << (64 - width)))
		from += width
	}
	return n
}

// hasFrom reports whether the set contains seq or any higher sequence.
func (s *Set) hasFrom(seq uint64) bool {
	for k := range s.chunks { // order does not matter: any match decides
		if k > seq/chunkBits && *s.chunks[k] != (chunk{}) {
			return true
		}
	}
	for end := (seq/chunkBits + 1) * chunkBits; seq < end; seq++ {
		if s.Has(seq) {
			return true
		}
	}
	return false
}

// Add puts seq into the set.
func (s *Set) Add(seq uint64) {
	if s.Has(seq) {
		return
	}
	if seq == s.floor {
		s.raise(seq + 1)
		return
	}
	c := s.chunks[seq/chunkBits]
	if c == nil {
		if s.chunks == nil {
			s.chunks = map[uint64]*chunk{}
		}
		c = new(chunk)
		s.chunks[seq/chunkBits] = c
	}
	c[seq%chunkBits/64] |= 1 << (seq % 64)
	if *c == *fullChunk {
		s.chunks[seq/chunkBits] = fullChunk
	}
}

// Raise adds all sequences below floor to the set.
func (s *Set) Raise(floor uint64) {
	if floor > s.floor {
		s.raise(floor)
	}
}

// raise adds all sequences below the given one to the set. It moves the set's floor up to the lowest sequence that is
// still missing, and frees the bitmaps below that floor.
func (s *Set) raise(floor uint64) {
	old := s.floor / chunkBits
	for {
		c := s.chunks[floor/chunkBits]
		if c == nil {
			break
		}
		rest := ^(c[floor%chunkBits/64] >> (floor % 64))
		n := min(uint64(bits.TrailingZeros64(rest)), 64-floor%64)
		if n == 0 {
			break
		}
		floor += n
	}
	s.floor = floor
	switch passed := floor/chunkBits - old; {
	case passed == 0:
	case passed <= uint64(len(s.chunks)):
		for k := old; k < floor/chunkBits; k++ {
			delete(s.chunks, k)
		}
	default:
		for k := range s.chunks {
			if k < floor/chunkBits {
				delete(s.chunks, k)
			}
		}
	}
}

// Cut removes seq and all higher sequences from the set.
func (s *Set) Cut(seq uint64) {
	s.floor = min(s.floor, seq)
	for k, c := range s.chunks {
		switch {
		case k < seq/chunkBits:
		case k > seq/chunkBits:
			delete(s.chunks, k)
		default:
			kept := *c
			at := seq % chunkBits
			kept[at/64] &= 1<<(at%64) - 1
			clear(kept[at/64+1:])
			s.chunks[k] = &kept
		}
	}
}

// addRange adds the sequences in the range [from, to) to the set.
func (s *Set) addRange(from, to uint64) {
	for from < to {
		if from%chunkBits == 0 && to-from >= chunkBits && from > s.floor {
			if s.chunks == nil {
				s.chunks = map[uint64]*chunk{}
			}
			s.chunks[from/chunkBits] = fullChunk
			from += chunkBits
			continue
		}
		s.Add(from)
		from++
	}
}

// clone returns a copy of s that later changes to s do not affect.
func (s *Set) clone() *Set {
	c := &Set{floor: s.floor, chunks: maps.Clone(s.chunks)}
	for k, original := range c.chunks { // order does not matter: the chunks are independent
		if original != fullChunk {
			copied := *original
			c.chunks[k] = &copied
		}
	}
	return c
}

// runs iterates over the run-length encoding of a [Set], starting at the set's lowest missing sequence. The lengths
// alternate between runs of missing sequences and runs of present ones, starting with missing ones.
type runs struct {
	set    *Set
	chunks []uint64 // the numbers of the remaining chunks, ascending
	from   uint64   // the first sequence of the current run
	in     bool     // the current run's sequences are in the set
}

func (s *Set) runs() *runs {
	return &runs{set: s, chunks: slices.Sorted(maps.Keys(s.chunks)), from: s.floor}
}

// next encodes the set's next bitmap chunk: it passes the callback the length of each run that ends in that chunk. It
// returns false if no chunk is left.
func (r *runs) next(emit func(length uint64)) bool {
	if len(r.chunks) == 0 {
		return false
	}
	turn := func(at uint64) {
		emit(at - r.from)
		r.from, r.in = at, !r.in
	}
	k := r.chunks[0]
	r.chunks = r.chunks[1:]
	c, end := r.set.chunks[k], (k+1)*chunkBits
	for at := max(k*chunkBits, r.set.floor); at < end; {
		differing := c[at%chunkBits/64]
		if r.in {
			differing = ^differing
		}
		if differing >>= at % 64; differing == 0 {
			at += 64 - at%64
			continue
		}
		at += uint64(bits.TrailingZeros64(differing))
		turn(at)
	}
	if r.in && (len(r.chunks) == 0 || r.chunks[0] != k+1) {
		turn(end)
	}
	return true
}

// setOf builds a set from its floor and its run lengths, which alternate between missing and present sequences.
func setOf(floor uint64, runs []uint64) Set {
	s := Set{floor: floor}
	at, in := floor, false
	for _, n := range runs {
		if in {
			s.addRange(at, at+n)
		}
		at, in = at+n, !in
	}
	return s
}
