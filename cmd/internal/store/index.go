package store

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server/avl"
)

// The index file consists of a two-byte header, a series of varints, and a checksum. It lists the stream's totals, its
// subjects, its blocks, and the number and last checksum of the last block. The server writes it when it stops, after
// most purges, and every two minutes.
const (
	indexFile  = "index.db"
	indexMagic = 11
	// newestIndexVersion is the version of the index format that nats-server 2.15 writes.
	newestIndexVersion = 4
)

// index is the parsed content of a stream's index file. It describes the blocks at the time when the server last wrote
// that file.
type index struct {
	// newer is true if the index is intact, but its version is above newestIndexVersion. The other fields are then
	// empty.
	newer bool

	blocks       map[int]indexedBlock
	lastBlock    int
	lastChecksum []byte // the checksum of lastBlock's last record; zeros if it had none
	lastSequence uint64
	lastTime     int64 // in nanoseconds since 1970
}

// indexedBlock is the index's entry for one block.
type indexedBlock struct {
	messages uint64 // excludes deleted messages
	withTTL  uint64 // how many messages were stored with a time to live
	newest   time.Time
}

// readIndex parses the stream's index file, and returns nil if the file is missing or corrupt. That does not count as
// damage, because the server then rebuilds the index from the blocks.
func (s *Stream) readIndex() *index {
	file, err := os.ReadFile(filepath.Join(s.Folder, blockFolder, indexFile))
	if err != nil || len(file) < 2+checksumSize || file[0] != indexMagic {
		return nil
	}
	content, sum := file[:len(file)-checksumSize], file[len(file)-checksumSize:]
	if !bytes.Equal(checksum(s.Name, content), sum) {
		return nil
	}
	if content[1] > newestIndexVersion {
		return &index{newer: true}
	}
	return (&indexReader{version: content[1], rest: content[2:]}).read()
}

// indexReader decodes the fields of an index file in order. Once a field cannot be decoded, failed is set and all
// further reads return zero.
type indexReader struct {
	version byte
	rest    []byte
	failed  bool
}

func (r *indexReader) read() *index {
	x := &index{blocks: map[int]indexedBlock{}}
	r.skip(3) // messages, bytes and the first sequence
	firstTime := r.signed()
	x.lastSequence = r.unsigned()
	x.lastTime = r.signed()
	for n := r.unsigned(); n > 0 && !r.failed; n-- {
		r.skipSubject()
	}
	for n := r.unsigned(); n > 0 && !r.failed; n-- {
		number := int(r.unsigned())
		x.blocks[number] = r.block(firstTime)
	}
	x.lastBlock = int(r.unsigned())
	x.lastChecksum = r.take(checksumSize)
	if r.failed {
		return nil
	}
	return x
}

func (r *indexReader) skipSubject() {
	r.take(r.unsigned())
	messages := r.unsigned()
	r.skip(1) // its first block
	if messages > 1 || r.version >= 4 {
		r.skip(1) // its last block
	}
}

// block decodes the index entry of one block, whose number the caller has already read. The entry's times are relative
// to firstTime, the time of the stream's first message.
func (r *indexReader) block(firstTime int64) (b indexedBlock) {
	r.skip(1) // bytes
	first := r.unsigned()
	r.skip(1) // the time of the first message
	last := r.unsigned()
	b.newest = time.Unix(0, firstTime+r.signed())
	deleted := r.unsigned()
	if r.version >= 2 {
		b.withTTL = r.unsigned()
	}
	if r.version >= 3 {
		r.skip(1) // schedules
	}
	if deleted > 0 && !r.failed {
		_, size, err := avl.Decode(r.rest)
		r.failed = err != nil
		r.take(uint64(size))
	}
	if last+1 > first+deleted {
		b.messages = last + 1 - first - deleted
	}
	return b
}

func (r *indexReader) unsigned() uint64 {
	value, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.failed = true
	}
	if r.take(uint64(size)) == nil {
		return 0
	}
	return value
}

// signed reads a signed varint in the zigzag encoding of [binary.AppendVarint].
func (r *indexReader) signed() int64 {
	value := r.unsigned()
	return int64(value>>1) ^ -int64(value&1)
}

func (r *indexReader) skip(integers int) {
	for range integers {
		r.unsigned()
	}
}

func (r *indexReader) take(size uint64) (taken []byte) {
	if r.failed || size > uint64(len(r.rest)) {
		r.failed = true
		return nil
	}
	taken, r.rest = r.rest[:size], r.rest[size:]
	return taken
}
