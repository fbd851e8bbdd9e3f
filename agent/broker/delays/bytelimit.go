package delays

import (
	"errors"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// maxSetAside is how many messages may wait alone for max_bytes. With more, the queue counts as full for everybody.
	maxSetAside = 256
	// smallerDivisor is the part by which a message has to be smaller than a refused one to be tried. Those of a like size keep their order.
	smallerDivisor = 8
	// stallAfter is how long due messages are kept out before status says so.
	stallAfter = 2 * time.Second
)

// errNoRoom means that a message was not tried, because max_bytes has just refused one of its size.
var errNoRoom = errors.New("a delayed job is due, but the queue has no room for it")

// queuedSize returns how many bytes of a queue's stream JetStream counts for a message.
func queuedSize(m *nats.Msg) int64 { return int64(m.Size()) + storedOverhead }

// byteLimit is what the queue's max_bytes has refused since the mover's last pause. Those messages wait alone, and smaller ones pass them.
// The zero value has refused nothing.
type byteLimit struct {
	smallestRefused int64            // the smallest such size; 0: none
	aside           []pick           // in the order in which they were taken
	waiting         map[string]bool  // their handles
	sizes           map[string]int64 // by handle, of those set aside before, so that they need not be read again
}

func (r *byteLimit) cannotFit(size int64) bool {
	return r.smallestRefused > 0 && size > r.smallestRefused-r.smallestRefused/smallerDivisor
}

// setAside reports whether there is room for more.
func (r *byteLimit) setAside(t *transfer) bool {
	if r.sizes == nil || len(r.sizes) > 2*maxSetAside {
		r.sizes = map[string]int64{}
	}
	if r.waiting == nil {
		r.waiting = map[string]bool{}
	}
	if r.smallestRefused == 0 || t.size < r.smallestRefused && !errors.Is(t.err, errNoRoom) {
		r.smallestRefused = t.size
	}
	r.aside, r.waiting[t.Handle], r.sizes[t.Handle] = append(r.aside, t.pick), true, t.size
	return len(r.aside) < maxSetAside
}

// reset returns the messages that are to be tried again.
func (r *byteLimit) reset() []pick {
	aside := r.aside
	*r = byteLimit{sizes: r.sizes}
	return aside
}

// stall is the time in which the mover has had due messages that it could not move.
type stall struct {
	since time.Time
	cause error // since the last pause; nil: nothing was kept out
}

// Stalled says why due messages cannot enter a queue that this agent leads; "" if they can. It does not block.
func (d *Delays) Stalled(queue string) string {
	why, _ := d.stalls.Load(queue)
	text, _ := why.(string)
	return text
}

// report ends a round of the mover.
func (s *stall) report(d *Delays, queue string) {
	switch {
	case s.cause == nil:
		s.since = time.Time{}
		d.stalls.Delete(queue)
	case s.since.IsZero():
		s.since = time.Now()
	case time.Since(s.since) >= stallAfter:
		d.stalls.Store(queue, "delayed jobs are due and cannot enter the queue: "+s.cause.Error())
	}
	s.cause = nil
}
