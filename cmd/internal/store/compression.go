package store

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/s2"
)

// A compressed block consists of blockMagic, the uncompressed size, an S2 stream, and the last record's checksum, which
// is not compressed. The S2 stream is a series of chunks. Each has a type (1 byte), a length (3 bytes), a checksum of
// the content (4 bytes), and the content.
const (
	blockMagic  = "cmp\x01"
	streamMagic = "\xff\x06\x00\x00S2sTwO"

	chunkHeaderSize             = 4
	chunkChecksumSize           = 4
	compressedChunk, plainChunk = 0, 1
	// maxChunkSize is the maximum size of an S2 chunk's content, in bytes.
	maxChunkSize = 4 << 20
)

// decompress returns the uncompressed content of a block file, recovering as much as it can if the file is damaged.
// whole is false if the compression is damaged, in which case the server cannot read the block. An uncompressed block
// is returned unchanged.
func decompress(file []byte) (data []byte, whole bool) {
	head := file[:min(len(file), len(blockMagic)+binary.MaxVarintLen64+len(streamMagic))]
	marked := bytes.HasPrefix(head, []byte(blockMagic))
	if !marked && !bytes.Contains(head, []byte(streamMagic)) || len(file) < len(blockMagic)+checksumSize {
		return file, true
	}
	body, checksum := file[len(blockMagic):len(file)-checksumSize], file[len(file)-checksumSize:]
	if _, n := binary.Uvarint(body); marked && n > 0 {
		if data, err := io.ReadAll(s2.NewReader(bytes.NewReader(body[n:]))); err == nil {
			return append(data, checksum...), true
		}
	}
	return append(salvage(body), checksum...), false
}

// usesOtherCompression reports whether a block's header names a compression algorithm other than S2. The length field
// of an uncompressed block's first record can look like such a header, so a valid first record rules it out.
func usesOtherCompression(file []byte, r *records) bool {
	const anyAlgorithm = "cmp"
	beginsWithRecord := bytes.HasPrefix(r.data, []byte(anyAlgorithm)) && r.at(0) != nil
	return bytes.HasPrefix(file, []byte(anyAlgorithm)) && !bytes.HasPrefix(file, []byte(blockMagic)) && !beginsWithRecord
}

// salvage decompresses as much as possible of a damaged S2 stream. The bytes recovered from a damaged chunk may be
// wrong, so the caller must verify each record's checksum.
func salvage(body []byte) (data []byte) {
	begin := bytes.Index(body[:min(len(body), binary.MaxVarintLen64+len(streamMagic))], []byte(streamMagic))
	if begin < 0 { // the magic is damaged, so the size before it is probably intact
		_, begin = binary.Uvarint(body)
	}
	damagedFrom := min(max(begin, 0)+len(streamMagic), len(body))
	reader := s2.NewReader(nil)
	for offset := damagedFrom; offset < len(body); {
		content, size := intactChunk(reader, body[offset:])
		if size == 0 {
			offset++
			continue
		}
		data = append(append(data, decodeDamagedChunk(body[damagedFrom:offset])...), content...)
		offset += size
		damagedFrom = offset
	}
	return append(data, decodeDamagedChunk(body[damagedFrom:])...)
}

// intactChunk decodes the S2 chunk at the start of b, and returns its content and its encoded size. The size is 0 if b
// does not start with an intact chunk.
func intactChunk(reader *s2.Reader, b []byte) (content []byte, size int) {
	if len(b) < chunkHeaderSize+chunkChecksumSize || b[0] != compressedChunk && b[0] != plainChunk {
		return nil, 0
	}
	size = chunkHeaderSize + int(binary.LittleEndian.Uint32(b)>>8)
	if size <= chunkHeaderSize+chunkChecksumSize || size > min(len(b), maxChunkSize) {
		return nil, 0
	}
	reader.Reset(io.MultiReader(bytes.NewReader([]byte(streamMagic)), bytes.NewReader(b[:size])))
	content, err := io.ReadAll(reader)
	if err != nil {
		return nil, 0
	}
	return content, size
}

// decodeDamagedChunk decodes b as a single S2 chunk, ignoring the chunk's header and checksum. If the content cannot be
// decompressed, it is returned unchanged.
func decodeDamagedChunk(b []byte) []byte {
	if len(b) <= chunkHeaderSize+chunkChecksumSize {
		return nil
	}
	content := b[chunkHeaderSize+chunkChecksumSize:]
	if n, err := s2.DecodedLen(content); err == nil && n <= maxChunkSize {
		if data, err := s2.Decode(nil, content); err == nil {
			return data
		}
	}
	return content
}
