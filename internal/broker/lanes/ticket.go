package lanes

import (
	"cmp"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// lookAhead is how many places before its turn a publish is released from [Ticket.AwaitNear].
const lookAhead = 16

// Ticket is one publish's position in its lane, the sequence of a tenant's publishes that are sent in order. Only one
// goroutine at a time is allowed to call the Await methods. The other methods are safe for concurrent use.
type Ticket struct {
	path    *Path
	lane    string
	ordered bool
	arrival uint64

	group  *idGroup        // nil without an id
	idFree <-chan struct{} // closed when the previous group of the id has ended; nil if there was none
	near   <-chan struct{} // the turn channel of the ticket lookAhead places ahead; nil if there was none

	// Guarded by the path's mutex.
	holds   int           // while above 0, the ticket is among its lane's holders
	turn    chan struct{} // closed when the ticket is the first holder, or leaves; nil before its first hold
	granted bool          // turn is closed
}

// AwaitID waits until the earlier publishes with the same job id have ended. Consecutive publishes of an id do not wait
// for each other if none of them has Publish.Exclusive set.
func (t *Ticket) AwaitID() {
	if t.idFree != nil {
		<-t.idFree
	}
}

// AwaitNear waits until only a few publishes are ahead of this one in its lane. A publish calls it before it acquires
// something that other publishes might need, such as the reservation of an id. It then does not hold that resource
// during a long wait for its turn.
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

// AwaitTurnWithin waits at most limit for the earlier ordered publishes of the lane to be sent. It returns false if it
// times out.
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

// currentTurn returns a channel that is closed when the ticket's turn comes, or nil if the ticket need not wait.
func (t *Ticket) currentTurn() <-chan struct{} {
	t.path.mu.Lock()
	defer t.path.mu.Unlock()
	if t.holds == 0 || t.granted {
		return nil
	}
	return t.turn
}

// Hold makes the later ordered publishes in the ticket's lane wait until a matching call of [Ticket.Release]. Hold
// never blocks its caller, and does nothing for an unordered publish. If [Path.Arrive] did not grant the fast path, the
// ticket starts as if Hold had been called once.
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
	t.resetTurnLocked()
	at := l.indexOf(t)
	if at == 0 && len(l.holders) > 0 {
		// Only the first holder has the turn. If the previous one kept it, its second write could overtake this publish.
		l.holders[0].resetTurnLocked()
	}
	l.holders = slices.Insert(l.holders, at, t)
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

// Leave releases all of the ticket's holds, so that later publishes of the lane can proceed. Call it when the publish
// will send nothing more.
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

// resetTurnLocked makes the ticket wait for a new turn. Its previous turn, if any, must have been granted.
func (t *Ticket) resetTurnLocked() { t.turn, t.granted = make(chan struct{}), false }

func (t *Ticket) grantLocked() {
	if !t.granted {
		t.granted = true
		close(t.turn)
	}
}

// indexOf returns the index of t among the tickets that are blocking later publishes in the lane. If t is not among
// them, it returns the index at which to insert t.
func (l *lane) indexOf(t *Ticket) int {
	at, _ := slices.BinarySearchFunc(l.holders, t.arrival, func(o *Ticket, arrival uint64) int { return cmp.Compare(o.arrival, arrival) })
	return at
}

// End tells the path that the publish has finished. Later publishes in the lane can then proceed, and so can the next
// publish with the same id.
//
// Call End once, and only when [Ticket.AwaitID] would no longer block. The call can be omitted if the publish took the
// fast path, has no id, and has never called Hold.
func (t *Ticket) End() {
	p := t.path
	p.mu.Lock()
	defer p.mu.Unlock()
	t.leaveLocked()
	if t.group != nil {
		p.leaveGroupLocked(t.group)
	}
}

// Store sends a message to the queue, after any earlier writes that are waiting for free capacity. If a limit refuses
// the message, it waits for capacity too. Store calls done once, from any goroutine, and does not block.
func (t *Ticket) Store(m *nats.Msg, rules Rules, done func(wire.PubAck, error)) {
	p := t.path
	w := &write{ticket: t, rules: rules, msg: m, done: done}
	switch {
	case p.enqueueIfBlocked(w):
	case p.hasCredit(w):
		p.sendOrEnqueue(w)
	default:
		p.enqueueRefused(w)
	}
}
