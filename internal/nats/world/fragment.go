package world

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// A packet that exceeds the server's max_payload, such as a long list for an operator, is sent in fragments. Each
// fragment consists of fragmentMark, a random id of the packet, the fragment's offset, the packet's size and the data.
// Requests for jobs, settlements and heartbeats are kept small enough to need no fragments.
const (
	fragmentMark   = "\x00\x01!" // request 0 with invalid JSON, which starts no valid packet
	fragmentHeader = len(fragmentMark) + 3*binary.MaxVarintLen64
	// fragmentTimeout is how long an incomplete packet is kept.
	fragmentTimeout = 5 * time.Second
)

// publish sends the encoded packet data to p's subject, in fragments if necessary. It ignores errors, because an agent
// that gets no answer repeats its request.
func (w *World) publish(p *packet, data []byte) {
	for _, piece := range splitIntoFragments(data, w.MaxPayload()) {
		_ = w.Wire.NC.PublishMsg(&nats.Msg{Subject: p.subject, Reply: p.reply, Data: piece})
	}
}

// splitIntoFragments splits an encoded packet into NATS payloads of at most limit bytes. A packet that already fits is
// returned unchanged, as the only piece.
func splitIntoFragments(data []byte, limit int) (pieces [][]byte) {
	if len(data) <= limit {
		return [][]byte{data}
	}
	id, offset := rand.Uint64(), 0
	for chunk := range slices.Chunk(data, max(limit-fragmentHeader, 1)) {
		b := binary.AppendUvarint([]byte(fragmentMark), id)
		b = binary.AppendUvarint(b, uint64(offset))
		b = binary.AppendUvarint(b, uint64(len(data)))
		pieces = append(pieces, append(b, chunk...))
		offset += len(chunk)
	}
	return pieces
}

// reassembler rebuilds packets from their fragments. It is safe for concurrent use.
type reassembler struct {
	mu      sync.Mutex
	partial map[uint64]partialPacket
}

type partialPacket struct {
	data []byte
	at   time.Time
}

// join reassembles a packet from the NATS messages that carry it, one message for each call. It returns the whole
// packet if the message is unfragmented or is the last fragment, and nil otherwise. If a fragment is missing, join
// discards the packet. NATS keeps messages in order, so the missing fragment will not arrive later.
func (f *reassembler) join(message []byte, now time.Time) []byte {
	rest, ok := bytes.CutPrefix(message, []byte(fragmentMark))
	if !ok {
		return message
	}
	header := fieldReader{rest: rest}
	id, offset, size := header.number(), header.number(), header.number()
	f.mu.Lock()
	defer f.mu.Unlock()
	data := f.partial[id].data
	maps.DeleteFunc(f.partial, func(other uint64, p partialPacket) bool { return other == id || now.Sub(p.at) > fragmentTimeout })
	if offset != uint64(len(data)) {
		return nil
	}
	data = append(data, header.rest...)
	if uint64(len(data)) >= size {
		return data
	}
	if f.partial == nil {
		f.partial = map[uint64]partialPacket{}
	}
	f.partial[id] = partialPacket{data, now}
	return nil
}
