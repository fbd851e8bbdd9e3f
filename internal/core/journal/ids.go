package journal

import (
	"maps"
	"math"
	"slices"
)

// IDs holds the state that is needed to deduplicate jobs by id and to retry dead letters: which finished messages have
// given up their ids or were superseded, and which ids are reserved.
//
// Most of this state is derived from operations that every version of Fairlead writes. The snapshots of early versions lack
// it, which has no other effect.
type IDs struct {
	// Withdrawn has the messages that were cancelled, purged, evicted or found expired. Their ids may be published
	// again. The leader drops entries that are older than the dedup window.
	Withdrawn Bits `json:"withdrawn,omitempty"`
	// Superseded has the dead letters for which a newer version was published. They must not run again.
	Superseded Bits `json:"superseded,omitempty"`
	// Reserved has the ids under which a publisher is about to store a job, keyed by tenant and id. It has few entries.
	Reserved map[string]Reservation `json:"reserved,omitempty"`
}

// Reservation makes other publishers of an id wait while one publisher stores its job.
type Reservation struct {
	By    string  `json:"by"` // identifies the publish that holds the reservation
	Until Instant `json:"until"`
}

// reserve applies a ReserveID operation, which sets or ends the reservation of an id.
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

// IsZero reports whether i is empty, so that a snapshot can omit it.
func (i IDs) IsZero() bool { return len(i.Withdrawn)+len(i.Superseded)+len(i.Reserved) == 0 }

// Clone returns a deep copy of i.
func (i IDs) Clone() IDs {
	return IDs{maps.Clone(i.Withdrawn), maps.Clone(i.Superseded), maps.Clone(i.Reserved)}
}

// Withdraws reports whether a job that finishes with the given reason gives up its id, so that the id can be published
// again.
func Withdraws(why string) bool {
	return why == Cancelled || why == Purged || why == Evicted || why == Expired
}

// noteID updates s.IDs when a message that might have an id finishes with the given [Done] operation. If the reason
// frees the id, it adds the message to IDs.Withdrawn. If the message becomes a dead letter and has a newer version, it
// adds the message to IDs.Superseded.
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
	// maxWords limits a [Bits] to about four million consecutive sequences, or 65,536 scattered ones.
	maxWords = 1 << 16
)

// Bits is a sparse set of sequences. When it is full, it forgets its lower half. The zero value is empty.
type Bits map[uint64]uint64

// Has reports whether a sequence is in the set.
func (b Bits) Has(seq uint64) bool { return b[seq/bitsPerWord]&(1<<(seq%bitsPerWord)) != 0 }

// DropBelow removes the sequences below seq from the set. It drops whole 64-bit words, so up to 63 sequences just below
// seq may remain.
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

// cut removes seq and all higher sequences from the set.
func (b Bits) cut(seq uint64) {
	if _, ok := b[seq/bitsPerWord]; ok {
		b[seq/bitsPerWord] &^= math.MaxUint64 << (seq % bitsPerWord)
	}
	maps.DeleteFunc(b, func(word, bits uint64) bool { return word > seq/bitsPerWord || bits == 0 })
}
