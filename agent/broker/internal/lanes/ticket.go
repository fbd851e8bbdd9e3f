package lanes

import (
	"cmp"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// lookAhead is how far from its turn a publish counts as near; see [Ticket.AwaitNear].
const lookAhead = 16

// Ticket is one publish's position in its lane. One goroutine at a time waits on it, and any goroutine may call the other methods.
type Ticket struct {
	path    *Path
	lane    string
	ordered bool
	arrival uint64

	group  *idGroup        // nil without an id
	idFree <-chan struct{} // closed when the previous group of the id has ended; nil if there was none
	near   <-chan struct{} // the turn of the ticket that was lookAhead places in front; nil if there was none

	// Guarded by the path's mutex.
	holds   int           // it is among its lane's holders while this is above 0
	turn    chan struct{} // closed when it is the first holder, or no holder any more; nil until it first holds
	granted bool          // turn is closed
}

// AwaitID waits until the earlier publishes of the ticket's id have ended, except for those that it may run beside.
func (t *Ticket) AwaitID() {
	if t.idFree != nil {
		<-t.idFree
	}
}

// AwaitNear waits until only a few publishes are in front of the ticket. A publish calls it before it takes something that others may need.
func (t *Ticket) AwaitNear() {
	if t.near != nil {
		<-t.near
	}
}

// AwaitTurn waits until the earlier ordered publishes of the lane have been sent.
func (t *Ticket) AwaitTurn() {
	if turn := t.currentTurn(); turn != nil {
		<-turn
	}
}

// AwaitTurnWithin is AwaitTurn with a time limit. It reports whether the turn has come.
func (t *Ticket) AwaitTurnWithin(limit time.Duration) bool {
	turn := t.currentTurn()
	if turn == nil {
		return true
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-turn:
		return true
	case <-timer.C:
		return false
	}
}

// currentTurn returns nil if the ticket need not wait.
func (t *Ticket) currentTurn() <-chan struct{} {
	t.path.mu.Lock()
	defer t.path.mu.Unlock()
	if t.holds == 0 || t.granted {
		return nil
	}
	return t.turn
}

// Hold keeps the later ordered publishes of the lane waiting until a matching [Ticket.Release]. A ticket that was not straight begins
// with one hold. Hold does nothing for an unordered publish, and does not block.
func (t *Ticket) Hold() {
	t.path.mu.Lock()
	defer t.path.mu.Unlock()
	t.holdLocked()
}

func (t *Ticket) holdLocked() {
	if !t.ordered {
		return
	}
	t.holds++
	if t.holds > 1 {
		return
	}
	l := t.path.laneLocked(t.lane)
	t.turn, t.granted = make(chan struct{}), false
	l.holders = slices.Insert(l.holders, l.indexOf(t), t)
	l.holders[0].grantLocked()
}

// Release undoes one [Ticket.Hold], if there is one.
func (t *Ticket) Release() {
	t.path.mu.Lock()
	defer t.path.mu.Unlock()
	if t.holds > 1 {
		t.holds--
		return
	}
	t.leaveLocked()
}

// Leave undoes all holds, for a publish that will send nothing more.
func (t *Ticket) Leave() {
	t.path.mu.Lock()
	defer t.path.mu.Unlock()
	t.leaveLocked()
}

func (t *Ticket) leaveLocked() {
	if t.holds == 0 {
		return
	}
	t.holds = 0
	t.grantLocked() // a later ticket may wait for this in AwaitNear
	l := t.path.lanes[t.lane]
	if at := l.indexOf(t); at == 0 {
		l.holders[0], l.holders = nil, l.holders[1:]
	} else {
		l.holders = slices.Delete(l.holders, at, at+1)
	}
	if len(l.holders) > 0 {
		l.holders[0].grantLocked()
	}
	t.path.dropIdleLocked(t.lane)
}

func (t *Ticket) grantLocked() {
	if !t.granted {
		t.granted = true
		close(t.turn)
	}
}

// indexOf returns where a ticket is, or belongs, among the lane's holders.
func (l *lane) indexOf(t *Ticket) int {
	at, _ := slices.BinarySearchFunc(l.holders, t.arrival, func(o *Ticket, arrival uint64) int { return cmp.Compare(o.arrival, arrival) })
	return at
}

// End leaves the lane, and lets the next publish of the id begin. Call it once, and not before [Ticket.AwaitID] would return.
// A straight publish without an id may skip it if it has never held.
func (t *Ticket) End() {
	p := t.path
	p.mu.Lock()
	defer p.mu.Unlock()
	t.leaveLocked()
	if t.group != nil {
		p.leaveGroupLocked(t.group)
	}
}

// Store sends a message to the queue, behind the writes that wait for room. It calls done once, from any goroutine, and does not block.
func (t *Ticket) Store(m *nats.Msg, rules Rules, done func(wire.PubAck, error)) {
	p := t.path
	w := &write{ticket: t, rules: rules, msg: m, done: done}
	if !p.enqueueIfBlocked(w) {
		p.send(w, func(refused bool) {
			if refused {
				p.enqueueRefused(w)
			}
		})
	}
}
