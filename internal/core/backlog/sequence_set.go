package backlog

import (
	"math/bits"
	"slices"
)

const (
	wordBits = 64
	// minWordsToCompact is the bitmap size, in words, below which a sequenceSet is not worth compacting.
	minWordsToCompact = 1024
)

// sequenceSet records which messages of one class (a set of subjects at one priority level) are waiting, according to
// the stream's leader. It does not depend on reading ahead, so it can detect that a read has skipped a message. The
// zero value is empty.
//
// The set gets its information from three sources, none of which can come from a mirror or a lagging replica:
//
//   - the message count from the time when the stream's subjects were last listed
//   - a notification for each message that was stored since then
//   - searches at the stream's leader
type sequenceSet struct {
	listed    int    // how many messages up to listedTo still wait; their sequences are unknown
	listedTo  uint64 // the stream's last sequence in the listing
	searched  uint64 // every waiting message below this sequence has been found
	words     []word // a bitmap of the sequences stored since the listing, ascending
	compactAt int    // the length of words at which empty words are removed
}

// word is one word of a bitmap. It has a bit for each of the 64 sequences that start at base.
type word struct{ base, bits uint64 }

// add records a new message that was stored after the stream's messages were last counted. seq must be greater than all
// sequences that were added before.
func (g *sequenceSet) add(seq uint64) {
	base := seq - seq%wordBits
	if n := len(g.words); n == 0 || g.words[n-1].base != base {
		g.words = append(g.words, word{base: base})
	}
	g.words[len(g.words)-1].bits |= 1 << (seq % wordBits)
}

// remove records that the message seq has stopped waiting. Call it exactly once for each message.
func (g *sequenceSet) remove(seq uint64) {
	if seq <= g.listedTo {
		g.listed--
		return
	}
	i, found := slices.BinarySearchFunc(g.words, seq-seq%wordBits, func(w word, base uint64) int { return int(int64(w.base - base)) })
	if found {
		g.words[i].bits &^= 1 << (seq % wordBits)
	}
	// Compact the bitmap, because one old message that keeps waiting would otherwise retain all the empty words after
	// it.
	if len(g.words) > max(g.compactAt, minWordsToCompact) {
		g.words = slices.DeleteFunc(g.words, func(w word) bool { return w.bits == 0 })
		g.compactAt = 2 * len(g.words)
	}
}

// markSearched records that a search at the stream's leader has found every waiting message below the given sequence.
func (g *sequenceSet) markSearched(below uint64) { g.searched = max(g.searched, below) }

// clearedBelow returns a sequence below which the set expects no more messages, because each one has either stopped
// waiting or been covered by a search. The result does not exceed the given limit.
func (g *sequenceSet) clearedBelow(limit uint64) uint64 {
	if g.listed != 0 && g.searched <= g.listedTo {
		return min(g.searched, limit)
	}
	for len(g.words) > 0 {
		w := &g.words[0]
		if g.searched > w.base {
			w.bits &^= 1<<(g.searched-w.base) - 1 // a shift by 64 or more clears all bits
		}
		if w.bits != 0 {
			return min(w.base+uint64(bits.TrailingZeros64(w.bits)), limit)
		}
		g.words = g.words[1:]
	}
	return limit
}

// contradicts reports whether the set still expects a waiting message below the given sequence. The caller passes the
// sequence below which reading ahead has found nothing waiting, so true means that a read might have skipped a message.
//
// For the messages up to listedTo, the set knows only their number and not their sequences. The result is therefore
// false until the given sequence is greater than listedTo.
func (g *sequenceSet) contradicts(below uint64) bool {
	return below > g.listedTo && g.clearedBelow(below) < below
}
