package tombstones

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
	"time"
)

// Prefix is the prefix of the bucket keys under which tombstones are stored. These keys have at least three tokens,
// because every agent watches all keys of that form.
const Prefix = "tombstones."

const (
	recordsPerTable     = 4096
	tombstonesPerRecord = 8

	// A record is a series of tombstones, the oldest first. Each has the hash of its name, a sequence, and a time in nanoseconds.
	hashBytes      = 8
	tombstoneBytes = hashBytes + 8 + 8
)

// Mark identifies a stored message by its sequence and time. The time tells two messages apart if a stream has lost its
// last messages and reuses their sequences.
//
// Time is allowed to be zero if the tombstones are stored in the same stream as the message, because such a loss then
// removes the later tombstones too.
type Mark struct {
	Seq  uint64
	Time time.Time
}

func (m Mark) nanoseconds() uint64 {
	if m.Time.IsZero() {
		return 0
	}
	return uint64(m.Time.UnixNano())
}

// Name identifies the target of a deletion, which is a subject or a group of subjects.
type Name struct {
	// Key is the bucket key of the record that holds this name's tombstone.
	Key  string
	hash [hashBytes]byte
}

// NameIn returns the [Name] under which the deletion of a subject, or of a group of subjects, is recorded in a table of
// tombstones. The table's name appears in the bucket key as it is. Only a hash of the subject or group is stored.
func NameIn(table, name string) Name {
	sum := sha256.Sum256([]byte(name))
	record := int(binary.BigEndian.Uint16(sum[hashBytes:])) % recordsPerTable
	return Name{Key: Prefix + table + "." + strconv.Itoa(record), hash: [hashBytes]byte(sum[:hashBytes])}
}

// Covers reports whether the message m was deleted, according to the tombstone that the given record has for this name.
// It is false if the record has no such tombstone.
func (n Name) Covers(record []byte, m Mark) bool {
	for tombstone := range slices.Chunk(record, tombstoneBytes) {
		if n.matches(tombstone) {
			mark := tombstone[hashBytes:]
			return m.Seq <= binary.BigEndian.Uint64(mark) && m.nanoseconds() <= binary.BigEndian.Uint64(mark[8:])
		}
	}
	return false
}

func (n Name) matches(tombstone []byte) bool {
	return len(tombstone) == tombstoneBytes && bytes.Equal(tombstone[:hashBytes], n.hash[:])
}

// Add returns a copy of a record with a new tombstone, which marks all messages of this name as deleted, up to and
// including the given one. If the record is full, Add drops its oldest tombstone. If the grow flag is false, the result
// is no longer than the original, so an empty record stays empty.
func (n Name) Add(record []byte, upTo Mark, grow bool) []byte {
	var next []byte
	for tombstone := range slices.Chunk(record, tombstoneBytes) {
		if len(tombstone) == tombstoneBytes && !n.matches(tombstone) {
			next = append(next, tombstone...)
		}
	}
	next = append(next, n.hash[:]...)
	next = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(next, upTo.Seq), upTo.nanoseconds())
	limit := tombstonesPerRecord
	if !grow {
		limit = min(limit, len(record)/tombstoneBytes)
	}
	return next[max(len(next)-limit*tombstoneBytes, 0):]
}
