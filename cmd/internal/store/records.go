package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"

	"github.com/minio/highwayhash"
)

// A record has the following fields, with their sizes in bytes. Integers are little-endian. The length of the headers
// is present only if the record has headers.
//
//	length (4)  sequence (8)  time (8)  subject's length (2)  subject  [headers' length (4)]  headers  payload  checksum (8)
const (
	recordHeaderSize = 22
	checksumSize     = 8
	// hasHeaders is a flag bit in a record's length field. deletedBits are the two highest bits of the sequence field,
	// which mark a record as the placeholder of a deleted message.
	hasHeaders   = 1 << 31
	deletedBits  = 3 << 62
	tombstoneBit = 1 << 62
	// maxPlausibleSequence is far above any sequence that a stream reaches. A scan through damaged data rejects higher
	// values at once, which avoids most checksum computations.
	maxPlausibleSequence = 1 << 56
)

// records parses and verifies the records in the uncompressed data of one block.
type records struct {
	data []byte
	hash hash.Hash64
}

func newRecords(stream string, block int, data []byte) *records {
	return &records{data, newHash(fmt.Sprintf("%s-%d", stream, block))}
}

// newHash returns the HighwayHash that nats-server uses for checksums. Its key is derived from name, which identifies
// the stream or block.
func newHash(name string) hash.Hash64 {
	key := sha256.Sum256([]byte(name))
	h, _ := highwayhash.New64(key[:]) // fails only if the key has the wrong size
	return h
}

// checksum returns nats-server's checksum for content, which is the settings or index file of the named stream.
func checksum(stream string, content []byte) []byte {
	h := newHash(stream)
	h.Write(content)
	return h.Sum(nil)
}

// tombstone encodes a tombstone record, which tells the server that seq has already been used. stored is the record's
// time in Unix nanoseconds.
func (r *records) tombstone(seq uint64, stored int64) []byte {
	record := make([]byte, recordHeaderSize)
	binary.LittleEndian.PutUint32(record, recordHeaderSize+checksumSize)
	binary.LittleEndian.PutUint64(record[4:], seq|tombstoneBit)
	binary.LittleEndian.PutUint64(record[12:], uint64(stored))
	r.hash.Reset()
	r.hash.Write(record[4:20])
	return r.hash.Sum(record)
}

// at returns the record that starts at offset, or nil if no record with a valid checksum starts there.
func (r *records) at(offset int) []byte {
	rest := r.data[offset:]
	if len(rest) < recordHeaderSize+checksumSize {
		return nil
	}
	field := binary.LittleEndian.Uint32(rest)
	length, subjectEnd := int(field&^hasHeaders), recordHeaderSize+int(binary.LittleEndian.Uint16(rest[20:]))
	content, end := subjectEnd, length-checksumSize
	if field&hasHeaders != 0 {
		content += 4
	}
	if length > len(rest) || content > end || sequenceOf(rest)&^deletedBits > maxPlausibleSequence {
		return nil
	}
	if field&hasHeaders != 0 && int(binary.LittleEndian.Uint32(rest[subjectEnd:])) > end-content { // the checksum does not cover this field
		return nil
	}
	r.hash.Reset()
	for _, part := range [][]byte{rest[4:20], rest[recordHeaderSize:subjectEnd], rest[content:end]} {
		r.hash.Write(part)
	}
	if !bytes.Equal(r.hash.Sum(nil), rest[end:length]) {
		return nil
	}
	return rest[:length]
}

func sequenceOf(record []byte) uint64 { return binary.LittleEndian.Uint64(record[4:]) }

// Gap is a range of bytes in a block that contains no intact record.
type Gap struct {
	Bytes int
	// After and Before are the sequences of the intact messages that precede and follow the gap. They are 0 at the
	// start and the end of the block, respectively.
	After, Before uint64

	offset int
}

// scan reads the whole block, and returns its intact records, concatenated, and the gaps between them.
func (r *records) scan() (intact []byte, gaps []Gap) {
	var last uint64 // the sequence of the latest message
	open := 0       // the first gap that no intact message follows yet
	for offset, inGap := 0, false; offset < len(r.data); {
		record := r.at(offset)
		if record == nil {
			if !inGap {
				gaps = append(gaps, Gap{After: last, offset: offset})
			}
			gaps[len(gaps)-1].Bytes++
			offset, inGap = offset+1, true
			continue
		}
		if seq := sequenceOf(record); seq&deletedBits == 0 {
			for last = seq; open < len(gaps); open++ {
				gaps[open].Before = seq
			}
		}
		intact = append(intact, record...)
		offset, inGap = offset+len(record), false
	}
	return intact, gaps
}

// maxConsecutiveDamaged is the largest number of adjacent records that could plausibly be damaged while all their
// length fields stay correct.
const maxConsecutiveDamaged = 2

// looksLikeOtherFormat reports whether gaps are more likely records of an unknown format than damage. That is the case
// if many adjacent records have consistent lengths but bad checksums, or if nothing in the block resembles a record. A
// block of zeros counts as damage, because a power cut can cause it.
func (r *records) looksLikeOtherFormat(gaps []Gap) bool {
	for _, gap := range gaps {
		stretch := r.data[gap.offset : gap.offset+gap.Bytes]
		n := countByLength(stretch)
		if n > maxConsecutiveDamaged || n == 0 && len(stretch) == len(r.data) && !allZero(stretch) {
			return true
		}
	}
	return false
}

// countByLength counts the records in stretch by following their length fields, and ignores checksums. It returns 0 if
// the lengths do not add up to exactly len(stretch).
func countByLength(stretch []byte) (n int) {
	for ; len(stretch) >= recordHeaderSize+checksumSize; n++ {
		length := int(binary.LittleEndian.Uint32(stretch) &^ hasHeaders)
		if length < recordHeaderSize+checksumSize || length > len(stretch) {
			return 0
		}
		stretch = stretch[length:]
	}
	if len(stretch) > 0 {
		return 0
	}
	return n
}
