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

// A packet beyond the server's max_payload, such as a long list for an operator, travels in fragments. Each is the mark, a random
// number that names the packet, its own offset, the packet's size, and its bytes. Takes, settlements and beats are bounded so that they
// need none, because older agents refuse them.
const (
	fragmentMark   = "\x00\x01!" // request 0 with invalid JSON: no packet begins so
	fragmentHeader = len(fragmentMark) + 3*binary.MaxVarintLen64
	// fragmentTimeout is how long an incomplete packet is kept.
	fragmentTimeout = 5 * time.Second
)

// publish sends one encoded packet. Errors need no handling: an agent that hears nothing asks again.
func (w *World) publish(p *packet, data []byte) {
	for _, piece := range splitIntoFragments(data, w.MaxPayload()) {
		_ = w.Wire.NC.PublishMsg(&nats.Msg{Subject: p.subject, Reply: p.reply, Data: piece})
	}
}

// splitIntoFragments returns the messages that carry a packet.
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

// reassembler are the packets that have arrived in part. It is safe for several goroutines.
type reassembler struct {
	mu      sync.Mutex
	partial map[uint64]partialPacket
}

type partialPacket struct {
	data []byte
	at   time.Time
}

// join returns the packet that a message is or completes, or else nil. NATS keeps the order, so a gap means that the packet is lost.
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
