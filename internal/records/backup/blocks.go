package backup

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/klauspost/compress/s2"
	"github.com/minio/highwayhash"

	"github.com/fairlead/fairlead/internal/nats/streamfile"
)

// A server before 2.15 can only restore a tar archive of a stream's folder. It rebuilds its indexes from the block
// files, each of which is a series of records in the format below. Integers are little-endian, and the headers' length
// is present only if there are headers:
//
//	length (4)  sequence (8)  time (8)  subject's length (2)  subject  [headers' length (4)]  headers  payload  checksum (8)
const (
	recordOverhead = 30
	hasHeaders     = 1 << 31 // a flag in the length
	placeholder    = 1 << 63 // a flag in the sequence: the record only marks the sequence as used

	blockBytes = 4 << 20
	// blockSpan limits the range of sequences in one block, because the server uses memory for each gap within a block.
	blockSpan = 1 << 17
)

// recordSize returns the number of bytes that the message e occupies in a NATS file store.
func recordSize(e streamfile.Entry) int {
	size := recordOverhead + len(e.Name) + len(e.Body)
	if e.HeaderSize > 0 {
		size += 4
	}
	return size
}

// blockWriter writes a stream's messages into a tar archive, as the block files of a NATS file store.
type blockWriter struct {
	stream string
	files  *tar.Writer
	number int // the number of the current block
	first  uint64
	block  []byte
	sum    hash.Hash64
}

// writeBlocks writes the stream u to w as a compressed tar archive, the format that a server before 2.15 can restore.
func writeBlocks(w io.Writer, u *upload) error {
	packed := s2.NewWriter(w, s2.WriterConcurrency(1))
	b := &blockWriter{stream: u.Name, files: tar.NewWriter(packed)}
	meta, err := json.Marshal(u.Config)
	if err != nil {
		return err
	}
	sum := checksum(u.Name)
	sum.Write(meta)
	if err := errors.Join(b.writeFile("meta.inf", meta), b.writeFile("meta.sum", hex.AppendEncode(nil, sum.Sum(nil)))); err != nil {
		return err
	}
	var last streamfile.Entry
	err = u.messages(func(e streamfile.Entry) error {
		last = e
		return b.add(e, 0)
	})
	if err == nil && last.Sequence < u.LastSeq {
		var end streamfile.Entry
		end.Sequence, end.Timestamp = u.LastSeq, last.Timestamp
		err = b.add(end, placeholder)
	}
	if err != nil {
		return err
	}
	return errors.Join(b.flush(), b.files.Close(), packed.Close())
}

func checksum(name string) hash.Hash64 {
	key := sha256.Sum256([]byte(name))
	sum, _ := highwayhash.New64(key[:]) // cannot fail: the key has the right length
	return sum
}

func (b *blockWriter) add(e streamfile.Entry, flags uint64) error {
	if len(b.block)+recordSize(e) > blockBytes || e.Sequence-b.first > blockSpan {
		if err := b.flush(); err != nil {
			return err
		}
	}
	if len(b.block) == 0 {
		b.number++
		b.first, b.sum = e.Sequence, checksum(fmt.Sprintf("%s-%d", b.stream, b.number))
	}
	le, length := binary.LittleEndian, uint32(recordSize(e))
	if e.HeaderSize > 0 {
		length |= hasHeaders
	}
	b.block = le.AppendUint32(b.block, length)
	mark := le.AppendUint64(le.AppendUint64(nil, e.Sequence|flags), uint64(e.Timestamp))
	b.block = append(le.AppendUint16(append(b.block, mark...), uint16(len(e.Name))), e.Name...)
	if e.HeaderSize > 0 {
		b.block = le.AppendUint32(b.block, uint32(e.HeaderSize))
	}
	b.sum.Reset()
	for _, part := range [][]byte{mark, []byte(e.Name), e.Body} {
		b.sum.Write(part)
	}
	b.block = b.sum.Sum(append(b.block, e.Body...))
	return nil
}

func (b *blockWriter) flush() error {
	if len(b.block) == 0 {
		return nil
	}
	err := b.writeFile(fmt.Sprintf("msgs/%d.blk", b.number), b.block)
	b.block = b.block[:0]
	return err
}

func (b *blockWriter) writeFile(name string, content []byte) error {
	if err := b.files.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}); err != nil {
		return err
	}
	_, err := b.files.Write(content)
	return err
}
