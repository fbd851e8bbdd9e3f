package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"

	"github.com/minio/highwayhash"
)

// A record has these fields, in little-endian order. Only a record with headers has their length.
//
//	length (4)  sequence (8)  time (8)  subject's length (2)  subject  [headers' length (4)]  headers  payload  checksum (8)
const (
	recordHeaderSize = 22
	checksumSize     = 8
	// hasHeaders is a flag in the length. The two highest bits of the sequence mark records that only stand for a deleted message.
	hasHeaders   = 1 << 31
	deletedBits  = 3 << 62
	tombstoneBit = 1 << 62
	// maxPlausibleSequence is far above any that a stream reaches. It spares a search most checksums.
	maxPlausibleSequence = 1 << 56
)

// records reads the records of one block.
type records struct {
	data []byte
	hash hash.Hash64
}

func newRecords(stream string, block int, data []byte) *records {
	return &records{data, newHash(fmt.Sprintf("%s-%d", stream, block))}
}

// newHash returns the hash of the server's checksums, which is keyed with the name of what they protect.
func newHash(name string) hash.Hash64 {
	key := sha256.Sum256([]byte(name))
	h, _ := highwayhash.New64(key[:]) // it fails only for a key of another size
	return h
}

// checksum returns the checksum of a stream's settings or index.
func checksum(stream string, content []byte) []byte {
	h := newHash(stream)
	h.Write(content)
	return h.Sum(nil)
}

// tombstone returns the record by which the server remembers that a sequence has been used. stored is in nanoseconds since 1970.
func (r *records) tombstone(seq uint64, stored int64) []byte {
	record := make([]byte, recordHeaderSize)
	binary.LittleEndian.PutUint32(record, recordHeaderSize+checksumSize)
	binary.LittleEndian.PutUint64(record[4:], seq|tombstoneBit)
	binary.LittleEndian.PutUint64(record[12:], uint64(stored))
	r.hash.Reset()
	r.hash.Write(record[4:20])
	return r.hash.Sum(record)
}

// at returns the intact record that begins at an offset, or nil.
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
	if field&hasHeaders != 0 && int(binary.LittleEndian.Uint32(rest[subjectEnd:])) > end-content { // the checksum leaves that field out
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

// Gap is a stretch of a block that has no intact record.
type Gap struct {
	Bytes int
	// After and Before are the sequences of the intact messages around it; 0 at an end of the block.
	After, Before uint64

	offset int
}

// scan returns the intact records, and the gaps between them.
func (r *records) scan() (intact []byte, gaps []Gap) {
	var last uint64 // the sequence of the latest message
	open := 0       // gaps from this one on have no message behind them yet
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

// maxConsecutiveDamaged is how many neighbouring records can plausibly be damaged while all their lengths stay right.
const maxConsecutiveDamaged = 2

// looksLikeOtherFormat reports whether the gaps look like records of another format rather than like damage. That is so if many records in a row
// fit together but fail their checksums, or if nothing in the block resembles a record. Zeros are what a power cut leaves.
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

// countByLength returns how many records fill a stretch if only their lengths are trusted, or 0 if the lengths do not add up.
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
