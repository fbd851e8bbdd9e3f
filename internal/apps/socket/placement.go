package socket

import (
	"time"

	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// A busy worker opens connections for further pulls and for settlements. They count as spare ones, so that they never take
// a connection that a publisher, a session or a first pull needs. Clients reuse a connection for any request, so a spare one
// stays spare.

var errTooManyConnections = overloaded("there are too many connections to this agent: close some connections, or use keep-alive and pull several jobs at a time")

// place counts the request's connection as an ordinary one, unless it counts somewhere already. At the limit it fails. But
// it first waits for the connections that have just opened, because most of a burst turns out to be spare.
func (x *exchange) place() error {
	c := x.conn()
	for began := time.Now(); ; time.Sleep(admissionPoll) {
		x.mu.Lock()
		unplaced, unused := c.unplaced, x.unused
		if !unplaced {
			x.markPlacedLocked(c)
		}
		x.mu.Unlock()
		switch {
		case !unplaced:
			return nil
		case x.makeRoom():
			x.mu.Lock()
			x.markPlacedLocked(c)
			x.conns[c] = struct{}{}
			x.mu.Unlock()
			return nil
		case unused == 0 || time.Since(began) >= admissionPatience:
			return errTooManyConnections
		}
	}
}

// isUnplaced reports whether the connection is beyond the limit, and must close after this request.
func (x *exchange) isUnplaced() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.conn().unplaced
}

// placeSettlement never refuses. Settlements pile up during a failover, so their connections become spare ones once half
// of the ordinary ones are taken.
func (x *exchange) placeSettlement() {
	c := x.conn()
	x.mu.Lock()
	plenty := !c.unplaced && len(x.conns) <= x.limits.connections/2
	if plenty {
		x.markPlacedLocked(c)
	}
	x.mu.Unlock()
	if !plenty && !x.admitSpare() {
		x.serveAndClose()
	}
}

// admitSpare moves the connection to the spare ones, and returns false if they have no room. A connection that is a session
// stays where it is.
func (x *exchange) admitSpare() bool {
	return x.moveToSpare() || x.closeIdle(x.spare, x.limits.reclaimAfter) && x.moveToSpare()
}

func (x *exchange) moveToSpare() bool {
	c := x.conn()
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, isSpare := x.spare[c]; isSpare || c.Conn == nil || c.session != nil {
		return true
	}
	if len(x.spare) >= x.limits.spare {
		return false
	}
	x.markPlacedLocked(c)
	delete(x.conns, c)
	x.spare[c] = struct{}{}
	return true
}

// serveAndClose lets the connection count nowhere, and closes it after the response.
func (x *exchange) serveAndClose() {
	c := x.conn()
	x.w.Header()["Connection"] = []string{"close"}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.markPlacedLocked(c)
	delete(x.conns, c)
}

// placePull counts the connection of a pull. The caller must call done after its response, unless there is an error.
//
// A further pull that finds no spare connection is still served, because it may carry settlements. But its response does not
// invite more.
func (x *exchange) placePull(t *pullParams) (done func(), err error) {
	if t.request.Number == 0 {
		return func() {}, x.place()
	}
	isFurther := x.countPull(t.session, 1) > 1
	switch {
	case !isFurther:
		err = x.place()
	case x.admitSpare():
	case x.countOverflow(1) > x.limits.spareOverflow:
		x.countOverflow(-1)
		x.serveAndClose()
		err = errTooManyConnections
	default:
		x.serveAndClose()
		t.overflows = true
	}
	done = func() {
		if x.countPull(t.session, -1); t.overflows {
			x.countOverflow(-1)
		}
	}
	if err != nil {
		done()
	}
	return done, err
}

func (s *Server) countPull(session *delivery.Session, change int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	open := s.numberedPulls[session] + change
	if s.numberedPulls[session] = open; open == 0 {
		delete(s.numberedPulls, session)
	}
	return open
}

func (s *Server) countOverflow(change int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overflowing += change
	return s.overflowing
}
