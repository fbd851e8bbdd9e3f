package delays

import (
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// maxSetAside is how many jobs may be set aside to wait for space under max_bytes. At this number, the queue counts
	// as full for all jobs.
	maxSetAside = 256
	// smallerDivisor sets how much smaller than a refused job another job must be in order to be tried: by
	// 1/smallerDivisor. Jobs of similar size thus keep their order.
	smallerDivisor = 8
	// stallAfter is how long due jobs must be blocked before the queue's status reports it.
	stallAfter = 2 * time.Second
)

// errNoRoom means that a job was not tried, because max_bytes has just refused a job of about its size or smaller.
var errNoRoom = errors.New("a delayed job is due, but the queue has no capacity for it")

// queuedSize returns how many bytes JetStream counts for m in the queue's stream.
func queuedSize(m *nats.Msg) int64 { return int64(m.Size()) + wire.StoredOverhead }

// byteLimit tracks the due jobs that the queue's max_bytes has refused since the mover last paused. Those jobs are set
// aside, so that smaller jobs can overtake them. The zero value is ready to use.
type byteLimit struct {
	smallestRefused int64            // the size of the smallest refused job; 0 if there is none
	aside           []pick           // in the order in which they were taken
	waiting         map[string]bool  // their handles
	sizes           map[string]int64 // sizes of jobs that were set aside, by handle; saves reading them again
}

// cannotFit reports whether a job of the given size in bytes is not worth sending to the queue. That is the case if the
// queue's max_bytes has just refused another job, and this job is not clearly smaller.
func (r *byteLimit) cannotFit(size int64) bool {
	return r.smallestRefused > 0 && size > r.smallestRefused-r.smallestRefused/smallerDivisor
}

// setAside records that a job did not fit under the queue's max_bytes, so that it is not retried until the mover has
// paused. It returns false once the limit on such waiting jobs is reached.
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

// reset forgets the refusals, and returns the jobs that were set aside so that they can be retried. It keeps their
// cached sizes.
func (r *byteLimit) reset() []pick {
	aside := r.aside
	*r = byteLimit{sizes: r.sizes}
	return aside
}

// stall records why the mover cannot move due jobs into the queue, and the time at which that problem began.
type stall struct {
	since time.Time
	cause error // an error since the mover last paused; nil if no job was blocked
}

// Stalled returns a message that explains why due jobs cannot enter a queue that this agent leads, or "" if they can.
// It does not block.
func (d *Delays) Stalled(queue string) string {
	why, _ := d.stalls.Load(queue)
	text, _ := why.(string)
	return text
}

// report updates the status message that Delays.Stalled returns. The mover calls it after a pause, unless it paused to
// wait for a more urgent job. It sets the message once due jobs have been unable to enter the queue for stallAfter. It
// clears the message if no job was blocked since the previous call.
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
