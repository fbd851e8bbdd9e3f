package journal

import (
	"maps"
	"math"
	"slices"
)

// IDs is what duplicate suppression and retries must know of finished messages. Most of it follows from operations that every
// version writes. A version without it drops it from its snapshots, and nothing else changes.
type IDs struct {
	// Withdrawn has the messages that were cancelled, purged, evicted or found expired. Their ids may be published again. A leader
	// drops those that are older than the dedup window.
	Withdrawn Bits `json:"withdrawn,omitempty"`
	// Superseded has the dead letters of which a newer version was published. They must not run again.
	Superseded Bits `json:"superseded,omitempty"`
	// Reserved has the ids, with their tenants, that a publisher is about to store a job under. They are few.
	Reserved map[string]Reservation `json:"reserved,omitempty"`
}

// Reservation keeps other publishers of an id waiting while one stores its job.
type Reservation struct {
	By    string  `json:"by"` // names the publish
	Until Instant `json:"until"`
}

func (i *IDs) reserve(op *Op) {
	if op.At == 0 {
		delete(i.Reserved, op.Line)
		return
	}
	if i.Reserved == nil {
		i.Reserved = map[string]Reservation{}
	}
	i.Reserved[op.Line] = Reservation{op.Why, op.At}
}

// IsZero reports whether there is nothing to store.
func (i IDs) IsZero() bool { return len(i.Withdrawn)+len(i.Superseded)+len(i.Reserved) == 0 }

// Clone returns a copy that does not change with i.
func (i IDs) Clone() IDs {
	return IDs{maps.Clone(i.Withdrawn), maps.Clone(i.Superseded), maps.Clone(i.Reserved)}
}

// Withdraws reports whether a message that is finished for this reason gives its id back.
func Withdraws(why string) bool {
	return why == Cancelled || why == Purged || why == Evicted || why == Expired
}

// noteID notes the end of a message that may have an id.
func (s *State) noteID(op *Op) {
	switch {
	case Withdraws(op.Why):
		s.IDs.Withdrawn.add(op.Seq)
	case op.Why == Dead && s.Stale[op.Seq]:
		s.IDs.Superseded.add(op.Seq)
	}
}

func (i *IDs) cut(seq uint64) {
	i.Withdrawn.cut(seq)
	i.Superseded.cut(seq)
}

const (
	bitsPerWord = 64
	// maxWords bounds a [Bits] to four million sequences in a row, or 65,536 scattered ones.
	maxWords = 1 << 16
)

// Bits is a sparse set of sequences. When it is full, it forgets its lower half. The zero value is empty.
type Bits map[uint64]uint64

// Has reports whether a sequence is in the set.
func (b Bits) Has(seq uint64) bool { return b[seq/bitsPerWord]&(1<<(seq%bitsPerWord)) != 0 }

// DropBelow forgets the sequences below one, but for up to 63 next to it.
func (b Bits) DropBelow(seq uint64) {
	maps.DeleteFunc(b, func(word, _ uint64) bool { return word < seq/bitsPerWord })
}

func (b *Bits) add(seq uint64) {
	if *b == nil {
		*b = Bits{}
	}
	(*b)[seq/bitsPerWord] |= 1 << (seq % bitsPerWord)
	if len(*b) > maxWords {
		b.DropBelow(slices.Sorted(maps.Keys(*b))[maxWords/2] * bitsPerWord)
	}
}

// cut forgets the sequences from one on.
func (b Bits) cut(seq uint64) {
	if _, ok := b[seq/bitsPerWord]; ok {
		b[seq/bitsPerWord] &^= math.MaxUint64 << (seq % bitsPerWord)
	}
	maps.DeleteFunc(b, func(word, bits uint64) bool { return word > seq/bitsPerWord || bits == 0 })
}
