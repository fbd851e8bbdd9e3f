package tombstones

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
	"time"
)

// Prefix begins the keys of all records of tombstones. They have at least three tokens, because every agent watches all such keys.
const Prefix = "tombstones."

const (
	recordsPerTable     = 4096
	tombstonesPerRecord = 8

	// A record is a series of tombstones, the oldest first. Each has the hash of its name, a sequence, and a time in nanoseconds.
	hashBytes      = 8
	tombstoneBytes = hashBytes + 8 + 8
)

// Mark identifies a message. The time can be left out if the tombstones are in the message's own stream: they are then lost together
// with the end of that stream.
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

// Name is what can be deleted: a subject, or a group of subjects.
type Name struct {
	// Key is that of the record which has the name's tombstone.
	Key  string
	hash [hashBytes]byte
}

// NameIn returns a name within a table. The table's own name becomes part of a key.
func NameIn(table, name string) Name {
	sum := sha256.Sum256([]byte(name))
	record := int(binary.BigEndian.Uint16(sum[hashBytes:])) % recordsPerTable
	return Name{Key: Prefix + table + "." + strconv.Itoa(record), hash: [hashBytes]byte(sum[:hashBytes])}
}

// Covers reports whether a record says that a message of this name was deleted.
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

// Add returns a record with a tombstone for all messages of this name up to a mark. Unless grow is true, the result is no longer than
// the record, so it is empty if the record is.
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
