package leases

import (
	"errors"
	"time"
)

// Config identifies a candidate for a lease and sets its TTL. It is fixed for the life of a [Machine].
type Config struct {
	ID   string // the candidate's name, unique among running candidates
	Boot string // the incarnation id, which differs at every start
	// TTL is how long other candidates wait for a renewal before they claim the lease. Candidates may have different
	// TTLs, and all of them use the current holder's.
	TTL time.Duration
	// Reserved is how many numbers after its fence a holder may give out as fences too, without a write. The next holder's
	// fence is above all of them.
	Reserved uint64
}

// trustPeriod returns how long a holder may rely on an acknowledged write, counted from when the write was sent.
func (c Config) trustPeriod() time.Duration { return c.TTL * 2 / 3 }

// renewInterval returns the time between two renewals. Three such intervals fit into the trust period.
func (c Config) renewInterval() time.Duration { return c.TTL / 5 }

// requestTimeout returns how long the machine waits for the response to a read or write.
func (c Config) requestTimeout() time.Duration { return c.TTL / 12 }

// claimDelay returns how long a standby leaves a free lease to a better candidate.
func (c Config) claimDelay() time.Duration { return min(c.TTL/20, 100*time.Millisecond) }

// ErrGone means that the coordination bucket does not exist. No lease can be held until the bucket is created again.
var ErrGone = errors.New("leases: the bucket is gone")

// Jitter returns a random number in [0, n), as rand.Int64N does. A [Machine] uses it only to randomize delays.
type Jitter func(n int64) int64

// Machine is the state machine of one candidate for one lease. It has no goroutine, lock, clock, random source or I/O
// of its own. Its owner reports each event with the time of the process's monotonic clock, performs [Machine.Actions],
// and calls [Machine.Tick] at [Machine.Deadline]. Events may arrive late, but the time must never decrease.
//
// Every method that takes now is an event. After each event, the owner must apply [Machine.Status] before it performs
// the actions. This order ensures that deliveries stop before other candidates can see a release.
type Machine struct {
	cfg       Config
	jitter    Jitter
	startedAt time.Time // the origin of Record.Sent in this incarnation

	wanted   bool
	priority int
	peers    []Peer

	view    view
	current leaseEpoch

	writing request // the write in flight; zero if there is none
	reading request
	// outcomeUnknown is set after a write has failed or timed out. It blocks further writes until a read succeeds.
	outcomeUnknown bool
	bucketGone     bool // the bucket does not exist
	lastRequest    uint64
	learnedAfter   uint64 // the value of lastRequest when the view last changed

	failures  int       // consecutive failed requests
	retryAt   time.Time // the earliest time for the next read
	pollAt    time.Time // when a standby next polls, in case its watch has stalled
	successor string    // the candidate to name in the pending release
	declined  int       // consecutive handovers that the successor did not claim
	offers    offers

	actions  []Action
	deadline time.Time
}

// view holds the newest lease record that this candidate has seen, and the times that derive from it.
type view struct {
	Seen
	known      bool
	since      time.Time // when this revision was first seen
	epochSince time.Time // when this record's fence was first seen
	// heldUntil is the latest time until which another holder may still rely on the lease.
	heldUntil    time.Time
	longestTTL   time.Duration // the longest TTL seen, including this candidate's
	claimJitter  time.Duration // a random delay that is added to this candidate's claim
	highestFence uint64        // the highest fence ever seen, including the reserved ones
	// older is a record that reads have returned since olderSince, although a newer revision is known.
	older      Seen
	olderSince time.Time
}

// leaseEpoch is one uninterrupted period in which this candidate holds the lease. The zero value means that the
// candidate does not hold it.
type leaseEpoch struct {
	fence    uint64 // the fencing token; 0 if the lease is not held
	until    time.Time
	renewAt  time.Time
	began    time.Time
	offered  bool // see Machine.Offer
	yielding bool
	idle     bool
}

// request is a read or write in flight. The zero value means that there is none.
type request struct {
	number uint64
	sent   time.Time
}

// New returns a Machine that starts at now. It does not compete for the lease until [Machine.Want] is called.
func New(cfg Config, jitter Jitter, now time.Time) *Machine {
	return &Machine{cfg: cfg, jitter: jitter, startedAt: now}
}

// Actions returns the pending actions in order, and clears them. The slice is valid until the next event.
func (m *Machine) Actions() []Action {
	out := m.actions
	m.actions = m.actions[:0]
	return out
}

// Deadline returns the time at which the owner must call [Machine.Tick], or the zero time if no timer is needed.
func (m *Machine) Deadline() time.Time { return m.deadline }

// Quiet reports whether the machine can be discarded after [Machine.Unwant]. That is the case when the candidate
// neither wants nor holds the lease, no write is in flight or has an unknown outcome, and no claim is left to release.
func (m *Machine) Quiet() bool {
	return !m.wanted && m.current.fence == 0 && m.writing.number == 0 && !m.outcomeUnknown && !m.hasUnreleasedRecord()
}

// hasUnreleasedRecord reports whether the stored record still names this incarnation as the holder, although the
// machine no longer holds the lease. No candidate relies on such a record.
func (m *Machine) hasUnreleasedRecord() bool {
	return m.current.fence == 0 && m.view.held() && m.view.Boot == m.cfg.Boot
}

// Tick advances the machine to now. It handles timeouts, and starts the reads and writes that are due.
func (m *Machine) Tick(now time.Time) {
	m.expire(now)
	m.advance(now)
}

// Want makes the candidate compete for the lease until [Machine.Unwant] is called.
func (m *Machine) Want(now time.Time) {
	m.expire(now)
	m.wanted = true
	m.advance(now)
}

// Unwant stops competing for the lease. If the candidate holds the lease, it gives the lease up at once and writes a
// release. The owner must already have stopped delivering jobs.
func (m *Machine) Unwant(now time.Time) {
	m.expire(now)
	m.wanted = false
	if m.current.fence != 0 {
		m.endEpoch(Released)
	}
	m.advance(now)
}

// expire ends the lease epoch if its trust deadline has passed, and gives up on a request that has timed out.
func (m *Machine) expire(now time.Time) {
	if m.current.fence != 0 && !now.Before(m.current.until) {
		m.endEpoch(Expired)
	}
	if m.timedOut(m.writing, now) {
		m.abandonWrite(now)
	} else if m.timedOut(m.reading, now) {
		m.backOff(now)
	}
}

func (m *Machine) timedOut(r request, now time.Time) bool {
	return r.number != 0 && !now.Before(r.sent.Add(m.cfg.requestTimeout()))
}

// advance starts the reads, renewals, releases and claims that are due, and computes the next deadline. It runs at the
// end of every event.
func (m *Machine) advance(now time.Time) {
	m.deadline = time.Time{}
	if m.current.fence != 0 {
		m.advanceHandover(now)
	}
	m.readIfDue(now)
	switch {
	case m.writing.number != 0 || m.outcomeUnknown: // a write waits until the outcome of the previous one is known
	case m.current.fence != 0:
		if m.due(now, m.current.renewAt) {
			m.write(now, Record{Fence: m.current.fence})
		}
	case !now.Before(m.pollAt): // read first: the server may have reused the known revision
	case m.hasUnreleasedRecord() && (!m.wanted || m.successor != ""):
		m.write(now, Record{Fence: m.view.Fence, Released: true, Successor: m.successor})
	case m.wanted && m.view.known && !m.bucketGone:
		if m.hasUnreleasedRecord() || m.due(now, m.claimAt()) {
			m.write(now, Record{Fence: max(m.view.highestFence+1, uint64(now.UnixMicro()))})
		}
	}
	if m.current.fence != 0 {
		m.wakeAt(m.current.until)
	}
	for _, r := range []request{m.writing, m.reading} {
		if r.number != 0 {
			m.wakeAt(r.sent.Add(m.cfg.requestTimeout()))
		}
	}
}

// readIfDue requests a read of the lease record if a write's outcome is unknown, if no record is known yet, or if the
// watch may have stalled. It respects the backoff after failed requests.
func (m *Machine) readIfDue(now time.Time) {
	at := m.retryAt
	switch {
	case m.reading.number != 0:
		return
	case m.outcomeUnknown || m.wanted && (m.bucketGone || !m.view.known):
	case m.current.fence != 0 || !m.wanted && !m.hasUnreleasedRecord():
		return
	case m.pollAt.After(at):
		at = m.pollAt
	}
	if m.due(now, at) {
		m.lastRequest++
		m.reading = request{m.lastRequest, now}
		m.actions = append(m.actions, Action{Kind: Read, Request: m.lastRequest})
	}
}

// write adds this candidate's identity, its settings and the send time to r. It then requests a compare-and-set of r against
// the newest known revision.
func (m *Machine) write(now time.Time, r Record) {
	m.lastRequest++
	m.writing = request{m.lastRequest, now}
	r.Holder, r.Boot, r.TTL, r.Sent = m.cfg.ID, m.cfg.Boot, m.cfg.TTL, now.Sub(m.startedAt)
	r.Reserved = m.cfg.Reserved
	m.actions = append(m.actions, Action{Kind: Write, Request: m.lastRequest, Record: r, Expected: m.view.Revision})
}

// abandonWrite stops waiting for the write in flight, and marks its outcome as unknown.
func (m *Machine) abandonWrite(now time.Time) {
	m.writing, m.outcomeUnknown = request{}, true
	m.backOff(now)
}

// backOff counts a failed request, and stops waiting for the read in flight. From the third consecutive failure on, it
// delays the next read exponentially, up to TTL/20.
func (m *Machine) backOff(now time.Time) {
	m.reading = request{}
	if m.failures++; m.failures > 2 {
		m.retryAt = now.Add(m.jittered(m.cfg.TTL / 320 << min(m.failures-3, 4)))
	}
}

// claimAt returns the earliest time at which this standby may claim the lease. The time is never before the previous
// holder's lease has expired. It is slightly later if another candidate is the named successor or has a higher
// priority. A candidate that has offered the lease claims it last.
func (m *Machine) claimAt() time.Time {
	v := &m.view
	at := v.since
	if v.heldUntil.After(at) {
		at = v.heldUntil
	}
	switch {
	case v.Successor == m.cfg.ID:
	case m.offers.open:
		at = at.Add(2*m.cfg.claimDelay() + v.claimJitter)
	case v.Successor != "" || m.isOutranked():
		at = at.Add(m.cfg.claimDelay() + v.claimJitter)
	case len(m.peers) > 0:
		at = at.Add(v.claimJitter)
	}
	return at
}

// endEpoch gives up the lease locally, and emits an End action with the reason.
func (m *Machine) endEpoch(reason Reason) {
	m.actions = append(m.actions, Action{Kind: End, Fence: m.current.fence, Reason: reason})
	m.current = leaseEpoch{}
}

// due reports whether the time at has been reached. If not, it schedules a Tick no later than at.
func (m *Machine) due(now, at time.Time) bool {
	if now.Before(at) {
		m.wakeAt(at)
		return false
	}
	return true
}

// wakeAt moves the machine's deadline to at, unless the deadline is already earlier.
func (m *Machine) wakeAt(at time.Time) {
	if m.deadline.IsZero() || at.Before(m.deadline) {
		m.deadline = at
	}
}

// jittered returns a random duration between d/2 and d.
func (m *Machine) jittered(d time.Duration) time.Duration {
	return d/2 + time.Duration(m.jitter(int64(d/2)+1))
}
