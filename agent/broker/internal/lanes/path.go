package lanes

import (
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/internal/groupcommit"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

// Writer sends a message to the queue's stream, and calls done once with JetStream's answer. It does not block.
type Writer interface {
	Store(m *nats.Msg, t groupcommit.Terms, done func(wire.PubAck, error))
}

// Rules is the part of a queue's definition that a write needs.
type Rules struct {
	Terms    groupcommit.Terms
	MaxBytes int64 // 0 if the definition has no such limit
	Evict    bool  // waiting jobs may be evicted to make room
}

// Path is the way into one queue, for one agent. It is safe for several goroutines. Make one with [New].
type Path struct {
	writer Writer
	leader Leader
	prefix string // of the queue's subjects

	mu       sync.Mutex
	arrivals uint64
	lanes    map[string]*lane    // by name; only those in which somebody waits
	shared   waitList            // writes that wait for room in the whole queue
	lastOfID map[string]*idGroup // the latest group of each id that is being published
}

// lane is what waits of one tenant.
type lane struct {
	holders []*Ticket // that hold back later publishes, by arrival
	refused waitList  // writes that wait because of the tenant's own limit
}

// New returns the path into a queue whose subjects begin with a prefix.
func New(writer Writer, leader Leader, prefix string) *Path {
	return &Path{writer: writer, leader: leader, prefix: prefix, lanes: map[string]*lane{}, lastOfID: map[string]*idGroup{}}
}

// Publish describes a publish that arrives.
type Publish struct {
	Lane      string // usually its tenant
	ID        string // with its tenant; "" is none
	Exclusive bool   // it must not run beside any other publish of its id
	Ordered   bool   // it must be sent after earlier ordered publishes of its lane, and before later ones
	Steps     bool   // it needs an answer from somewhere before it can be sent
}

// Arrive gives a publish its ticket. If straight is true, nothing is in its way, and the caller must call [Ticket.Store] before its next
// Arrive. Otherwise the publish needs a goroutine, which calls [Ticket.AwaitID], [Ticket.AwaitTurn], Store and [Ticket.Release] in that
// order. Arrive does not block. Call [Ticket.End] when the publish has its outcome.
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
	if !pub.Steps && !behindHolder && t.idFree == nil {
		return t, true
	}
	if behindHolder && len(l.holders) >= lookAhead {
		t.near = l.holders[len(l.holders)-lookAhead].turn
	}
	t.holdLocked()
	return t, false
}

// StoreAside sends a message that is worth no room and has no place in the order. It does not block.
func (p *Path) StoreAside(m *nats.Msg, rules Rules, done func(wire.PubAck, error)) {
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

// dropIdleLocked forgets a lane in which nobody waits.
func (p *Path) dropIdleLocked(name string) {
	if l := p.lanes[name]; l != nil && len(l.holders) == 0 && !l.refused.active {
		delete(p.lanes, name)
	}
}
