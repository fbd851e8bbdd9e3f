package topics

// Bounds of the buffers, in bytes.
const (
	bufferBytes  = 4 << 20  // of one subscriber
	totalBytes   = 64 << 20 // of all subscribers
	reserveBytes = 64 << 10 // what one may keep although others have used up the total
	overhead     = 128      // what a broadcast counts beyond its own bytes
)

// Broadcast is one message of a topic. Subscribers share its data, and must not change it.
type Broadcast struct {
	ContentType string
	Data        []byte
}

func (b *Broadcast) size() int { return len(b.ContentType) + len(b.Data) + overhead }

// buffer holds what a subscriber has not taken yet.
type buffer struct {
	waiting []*Broadcast
	bytes   int
	dropped int  // before the first of waiting
	total   *int // the bytes of all buffers
}

// push adds a broadcast, and drops the oldest ones beyond the bounds. The newest always stays.
func (b *buffer) push(m *Broadcast) {
	b.waiting = append(b.waiting, m)
	b.bytes += m.size()
	*b.total += m.size()
	for len(b.waiting) > 1 && (b.bytes > bufferBytes || b.bytes > reserveBytes && *b.total > totalBytes) {
		b.pop()
		b.dropped++
	}
}

// pop removes and returns the oldest broadcast; nil if there is none.
func (b *buffer) pop() *Broadcast {
	if len(b.waiting) == 0 {
		return nil
	}
	m := b.waiting[0]
	b.waiting[0], b.waiting = nil, b.waiting[1:]
	b.bytes -= m.size()
	*b.total -= m.size()
	return m
}

// clear gives the buffer's part of the total back.
func (b *buffer) clear() {
	*b.total -= b.bytes
	b.waiting, b.bytes = nil, 0
}
