package backlog

import (
	"math/bits"
	"slices"
)

const (
	wordBits = 64
	// minWordsToCompact is the number of words below which a ledger is not worth compacting.
	minWordsToCompact = 1024
)

// sequenceSet records which messages of one class the stream's leader says it holds. It is independent of reading ahead, so it can
// tell when a read has skipped a message. The zero value is empty.
//
// It has three sources, none of which a mirror or a lagging replica can answer for: the count in the listing, the notice of each
// message stored since, and searches at the stream's leader.
type sequenceSet struct {
	listed    int    // messages up to listedTo that still wait; their sequences are unknown
	listedTo  uint64 // the end of the stream in the listing
	searched  uint64 // every waiting message below it has been found
	words     []word // announced sequences, ascending
	compactAt int    // the length of words at which settled ones are dropped
}

// word has a bit for each of 64 sequences from base on.
type word struct{ base, bits uint64 }

// add records a message that was stored after the listing and after all others.
func (g *sequenceSet) add(seq uint64) {
	base := seq - seq%wordBits
	if n := len(g.words); n == 0 || g.words[n-1].base != base {
		g.words = append(g.words, word{base: base})
	}
	g.words[len(g.words)-1].bits |= 1 << (seq % wordBits)
}

// remove records that a message stopped waiting. Call it once for each.
func (g *sequenceSet) remove(seq uint64) {
	if seq <= g.listedTo {
		g.listed--
		return
	}
	i, found := slices.BinarySearchFunc(g.words, seq-seq%wordBits, func(w word, base uint64) int { return int(int64(w.base - base)) })
	if found {
		g.words[i].bits &^= 1 << (seq % wordBits)
	}
	if len(g.words) > max(g.compactAt, minWordsToCompact) { // a message that stays at the front must not pin the words behind it
		g.words = slices.DeleteFunc(g.words, func(w word) bool { return w.bits == 0 })
		g.compactAt = 2 * len(g.words)
	}
}

// markSearched records that the stream's leader has shown every waiting message below a sequence.
func (g *sequenceSet) markSearched(below uint64) { g.searched = max(g.searched, below) }

// clearedBelow returns the sequence, at most limit, below which the ledger accounts for every message.
func (g *sequenceSet) clearedBelow(limit uint64) uint64 {
	if g.listed != 0 && g.searched <= g.listedTo {
		return min(g.searched, limit)
	}
	for len(g.words) > 0 {
		w := &g.words[0]
		if g.searched > w.base {
			w.bits &^= 1<<(g.searched-w.base) - 1 // a shift by 64 or more clears all
		}
		if w.bits != 0 {
			return min(w.base+uint64(bits.TrailingZeros64(w.bits)), limit)
		}
		g.words = g.words[1:]
	}
	return limit
}

// contradicts reports whether the ledger contradicts a reader that believes that nothing waits below a sequence. A count cannot
// contradict it before it has passed the whole listing.
func (g *sequenceSet) contradicts(below uint64) bool {
	return below > g.listedTo && g.clearedBelow(below) < below
}
