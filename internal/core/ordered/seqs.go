package ordered

import (
	"iter"
	"math/bits"
)

// blockSize is how many consecutive sequences share one word of a bitmap.
const blockSize = 64

// BlockOf locates seq in a bitmap. It returns the index of the 64-bit word, and a mask for the bit within that word.
func BlockOf(seq uint64) (block int64, bit uint64) {
	return int64(seq / blockSize), 1 << (seq % blockSize)
}

// Seqs is a sorted set of sequence numbers, stored as a sparse bitmap. In a long run of consecutive numbers, each
// number takes less than a byte. The zero value is empty.
type Seqs struct {
	words Set // each entry's Tag is the index of a word, and its Seq holds the word's bits
	size  int
}

// word returns the first bitmap word whose index is at least block, or nil if there is none. The pointer is valid until
// the set changes.
func (x *Seqs) word(block int64) *Entry {
	if x.size == 0 {
		return nil
	}
	page, at := x.words.find(Entry{Tag: block})
	if at == len(x.words.pages[page]) {
		return nil
	}
	return &x.words.pages[page][at]
}

// Add inserts seq, which must not be in the set yet.
func (x *Seqs) Add(seq uint64) {
	block, bit := BlockOf(seq)
	if w := x.word(block); w != nil && w.Tag == block {
		w.Seq |= bit // no other entry has this tag, so the order holds
	} else {
		x.words.Add(Entry{block, bit})
	}
	x.size++
}

// Remove deletes seq, which must be in the set.
func (x *Seqs) Remove(seq uint64) {
	block, bit := BlockOf(seq)
	if w := x.word(block); w.Seq != bit {
		w.Seq &^= bit
	} else {
		x.words.Remove(*w)
	}
	x.size--
}

// Has reports whether the set contains seq.
func (x *Seqs) Has(seq uint64) bool {
	block, bit := BlockOf(seq)
	w := x.word(block)
	return w != nil && w.Tag == block && w.Seq&bit != 0
}

// Next returns the lowest sequence in the set that is greater than the given one, or 0 if there is none.
func (x *Seqs) Next(after uint64) uint64 {
	block, bit := BlockOf(after)
	if w := x.word(block); w != nil && w.Tag == block {
		if above := w.Seq &^ (bit | (bit - 1)); above != 0 {
			return lowest(block, above)
		}
	}
	if w := x.word(block + 1); w != nil {
		return lowest(w.Tag, w.Seq)
	}
	return 0
}

func lowest(block int64, word uint64) uint64 {
	return uint64(block)*blockSize + uint64(bits.TrailingZeros64(word))
}

// All yields the sequences in ascending order. The set may be modified during the iteration, because each step searches
// it again.
func (x *Seqs) All() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for seq := x.Next(0); seq != 0 && yield(seq); {
			seq = x.Next(seq)
		}
	}
}

// Len returns the number of sequences.
func (x *Seqs) Len() int { return x.size }
