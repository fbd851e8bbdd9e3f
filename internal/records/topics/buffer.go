package topics

// Bounds of the buffers, in bytes.
const (
	bufferBytes  = 4 << 20  // the limit for one subscriber
	totalBytes   = 64 << 20 // the limit for all subscribers together
	reserveBytes = 64 << 10 // what a subscriber may keep even if the total is used up
	overhead     = 128      // added to the size of each broadcast
)

// Broadcast is one message of a topic. Subscribers share its data, and must not change it.
type Broadcast struct {
	ContentType string
	Data        []byte
}

func (b *Broadcast) size() int { return len(b.ContentType) + len(b.Data) + overhead }

// buffer queues the broadcasts that a subscriber has not taken yet.
type buffer struct {
	waiting []*Broadcast
	bytes   int
	dropped int  // the broadcasts dropped since the last Take
	total   *int // the bytes of all buffers
}

// push appends a broadcast, and drops the oldest broadcasts while a size limit is exceeded. It never drops the newest
// one.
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

// clear empties the buffer, and subtracts its size from the shared total.
func (b *buffer) clear() {
	*b.total -= b.bytes
	b.waiting, b.bytes = nil, 0
}
