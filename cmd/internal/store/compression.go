package store

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/s2"
)

// A compressed block begins with blockMagic and the original size. An S2 stream follows, and then the last record's checksum as it is.
// The stream is a series of chunks: a kind (1 byte), a length (3), a checksum of the content (4), and the content.
const (
	blockMagic  = "cmp\x01"
	streamMagic = "\xff\x06\x00\x00S2sTwO"

	chunkHeaderSize             = 4
	chunkChecksumSize           = 4
	compressedChunk, plainChunk = 0, 1
	// maxChunkSize bounds the content of a chunk, in bytes.
	maxChunkSize = 4 << 20
)

// decompress returns the records of a block as far as they can be recovered, and reports whether the server can expand it too.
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

// usesOtherCompression reports whether a block names another algorithm than S2. The length of a first record can look like such a mark.
func usesOtherCompression(file []byte, r *records) bool {
	const anyAlgorithm = "cmp"
	beginsWithRecord := bytes.HasPrefix(r.data, []byte(anyAlgorithm)) && r.at(0) != nil
	return bytes.HasPrefix(file, []byte(anyAlgorithm)) && !bytes.HasPrefix(file, []byte(blockMagic)) && !beginsWithRecord
}

// salvage expands the chunks of a damaged stream. What it makes of a damaged chunk may be wrong: the records' own checksums decide.
func salvage(body []byte) (data []byte) {
	begin := bytes.Index(body[:min(len(body), binary.MaxVarintLen64+len(streamMagic))], []byte(streamMagic))
	if begin < 0 { // the mark is damaged, so the size before it is probably not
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

// intactChunk returns the content of the chunk that b begins with, and the chunk's size. The size is 0 if there is no intact one.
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

// decodeDamagedChunk takes a damaged stretch for one chunk, whatever its head says.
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
