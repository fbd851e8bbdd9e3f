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

// Mark identifies a stored message by its sequence and time. Time may be zero if the tombstones are stored in the same
// stream as the message. If that stream loses its last messages and reuses sequences, it loses the later tombstones
// too.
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

// NameIn returns the Name for a subject or a group of subjects in the given table of tombstones. table becomes part of
// the bucket key, and name is only hashed.
func NameIn(table, name string) Name {
	sum := sha256.Sum256([]byte(name))
	record := int(binary.BigEndian.Uint16(sum[hashBytes:])) % recordsPerTable
	return Name{Key: Prefix + table + "." + strconv.Itoa(record), hash: [hashBytes]byte(sum[:hashBytes])}
}

// Covers reports whether record has a tombstone for this name that marks the message m as deleted.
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

// Add returns a copy of record with a tombstone for all messages of this name up to upTo. It drops the oldest tombstone
// if the record is full. If grow is false, the result is no longer than record, so an empty record stays empty.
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
