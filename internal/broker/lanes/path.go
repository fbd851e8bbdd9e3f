package lanes

import (
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/broker/groupcommit"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Writer sends a message to the queue's stream, and calls done once with JetStream's answer. It does not block.
type Writer interface {
	Store(m *nats.Msg, t groupcommit.WriteOptions, done func(wire.PubAck, error))
}

// Rules is the part of a queue's definition that a write needs.
type Rules struct {
	Terms    groupcommit.WriteOptions
	MaxBytes int64 // the queue's size limit; 0 if the definition has none
	Evict    bool  // waiting jobs may be evicted when the queue is full
	Reclaims bool  // without Evict, jobs of other tenants beyond their shares may still be evicted
	// Share is the tenant's pressure from which the write is refused, or 0 if tenants do not share the stream. If they do,
	// each lane must be one tenant.
	Share storage.Pressure
}

// Path orders one agent's publishes to one queue, and retries those that a full queue has refused. It is safe for
// concurrent use. Create one with [New].
type Path struct {
	// Meter and WouldBeNew are needed for writes with Rules.Share. For the latter, see [wire.Wire.WouldBeNew].
	Meter      *shares.Meter
	WouldBeNew func(*nats.Msg) bool

	writer Writer
	leader Leader
	prefix string // the prefix of the queue's subjects

	mu       sync.Mutex
	arrivals uint64
	lanes    map[string]*lane    // by name; only lanes in which a publish waits
	shared   waitList            // writes that wait because the whole queue is full
	lastOfID map[string]*idGroup // the latest group of each id that is being published
}

// lane holds the waiting publishes of one tenant.
type lane struct {
	holders []*Ticket // tickets that block later publishes, in order of arrival
	refused waitList  // writes that wait because of the tenant's own limit
}

// New returns the publish path for the queue whose subjects begin with prefix.
func New(writer Writer, leader Leader, prefix string) *Path {
	return &Path{writer: writer, leader: leader, prefix: prefix, lanes: map[string]*lane{}, lastOfID: map[string]*idGroup{}}
}

// Publish describes the ordering requirements of a new publish.
type Publish struct {
	Lane       string // the lane's name, which is usually the tenant
	ID         string // the job's id, qualified by its tenant; "" if it has none
	Exclusive  bool   // it must not overlap with any other publish of its id
	Ordered    bool   // it must be sent after earlier ordered publishes of its lane, and before later ones
	NeedsQuery bool   // it needs the answer to a query before it can be sent
}

// Arrive registers a new publish, and returns a ticket that represents its place in the order of publishes. It does not
// block.
//
// If fastPath is true, the publish need not wait. The caller must then call [Ticket.Store] before it calls Arrive
// again. Otherwise the publish needs its own goroutine, which calls [Ticket.AwaitID], [Ticket.AwaitTurn], Store and
// [Ticket.Release] in that order. In both cases, call [Ticket.End] when the outcome of the publish is known.
func (p *Path) Arrive(pub Publish) (t *Ticket, fastPath bool) {
	t = &Ticket{path: p, lane: pub.Lane, ordered: pub.Ordered}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.arrivals++
	t.arrival = p.arrivals
	l := p.lanes[pub.Lane]
	behindHolder := pub.Ordered && l != nil && len(l.holders) > 0
	if pub.ID != "" {
		t.group = p.joinGroupLocked(pub)
		t.idFree = t.group.blocked
	}
	if !pub.NeedsQuery && !behindHolder && t.idFree == nil {
		return t, true
	}
	if behindHolder && len(l.holders) >= lookAhead {
		t.near = l.holders[len(l.holders)-lookAhead].turn
	}
	t.holdLocked()
	return t, false
}

// StoreUnordered sends a message directly to the writer, without ordering it. If the queue is full, it does not try to free
// capacity. It does not block.
func (p *Path) StoreUnordered(m *nats.Msg, rules Rules, done func(wire.PubAck, error)) {
	p.writer.Store(m, rules.Terms, done)
}

func (p *Path) laneLocked(name string) *lane {
	l := p.lanes[name]
	if l == nil {
		l = new(lane)
		p.lanes[name] = l
	}
	return l
}

// dropIdleLocked deletes the named lane if no publish is waiting in it.
func (p *Path) dropIdleLocked(name string) {
	if l := p.lanes[name]; l != nil && len(l.holders) == 0 && !l.refused.active {
		delete(p.lanes, name)
	}
}
