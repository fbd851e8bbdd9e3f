package leases

import (
	"errors"
	"time"
)

// Config is what a candidate is made from. It does not change afterwards.
type Config struct {
	ID   string // names the candidate, uniquely among those that live at the same time
	Boot string // unique to this run of the candidate
	// TTL is how long others wait for a holder that is silent. Candidates may differ: everybody goes by the holder's.
	TTL time.Duration
}

// trustPeriod is for how long after it was sent an acknowledged write is relied upon.
func (c Config) trustPeriod() time.Duration { return c.TTL * 2 / 3 }

// renewInterval is the time between two renewals: three can fail before trust ends.
func (c Config) renewInterval() time.Duration { return c.TTL / 5 }

// requestTimeout is for how long an answer is waited for.
func (c Config) requestTimeout() time.Duration { return c.TTL / 12 }

// ErrGone says that the bucket does not exist. No lease can be held until it is made again.
var ErrGone = errors.New("leases: the bucket is gone")

// Jitter draws numbers in [0, n), as rand.Int64N does. Only waiting times come from it.
type Jitter func(n int64) int64

// Machine decides for one candidate about one lease. It is a value without goroutine, lock, clock, random numbers or I/O:
// its owner tells it what happened and when, by the process's monotonic clock, carries out [Machine.Actions], and calls
// [Machine.Tick] when [Machine.Deadline] has come. Events may be late; time must not go back.
//
// Every method that takes now is an event. After each of them the owner first takes over [Machine.Status], and only then
// carries out the actions, so that nothing is handed out once others have been told that it is not.
type Machine struct {
	cfg       Config
	jitter    Jitter
	startedAt time.Time // what records of this run say of times counts from it

	wanted   bool
	priority int
	peers    []Peer

	view    view
	current leaseEpoch

	writing        request // in flight; zero when none is
	reading        request
	outcomeUnknown bool // what became of a write is not known: nothing is written before a read has told
	bucketGone     bool // there is no bucket
	lastRequest    uint64
	learnedAfter   uint64 // the serial when the view was last news

	failures  int       // in a row
	retryAt   time.Time // no read before
	pollAt    time.Time // when a standby reads although nothing is uncertain: its watch may have fallen silent
	successor string    // handed over to this candidate, not written yet
	declined  int       // how often in a row the lease was handed over and not taken

	actions  []Action
	deadline time.Time
}

// view is the newest record that is known.
type view struct {
	Seen
	known      bool
	since      time.Time // when it was seen for the first time
	epochSince time.Time // when its tenure was
	// heldUntil is until when a holder that is not this run may trust the lease, at most.
	heldUntil    time.Time
	longestTTL   time.Duration // of the TTLs that were seen
	claimJitter  time.Duration // how much later than possible this candidate claims
	highestFence uint64        // the highest fence that was ever seen
	// older is what reads show although something newer is known, since olderSince.
	older      Seen
	olderSince time.Time
}

type leaseEpoch struct {
	fence    uint64 // 0: none
	until    time.Time
	renewAt  time.Time
	began    time.Time
	yielding bool
	idle     bool
}

type request struct {
	number uint64
	sent   time.Time
}

// New makes a machine that does not want the lease. It begins at now.
func New(cfg Config, jitter Jitter, now time.Time) *Machine {
	return &Machine{cfg: cfg, jitter: jitter, startedAt: now}
}

// Actions returns what is to be done, in order, and forgets it. The slice is valid until the next event.
func (m *Machine) Actions() []Action {
	out := m.actions
	m.actions = m.actions[:0]
	return out
}

// Deadline returns when Tick is due; zero when nothing is.
func (m *Machine) Deadline() time.Time { return m.deadline }

// Quiet says that nothing of this candidate is stored as far as it knows, and nothing is under way: after Unwant it can
// be forgotten.
func (m *Machine) Quiet() bool {
	return !m.wanted && m.current.fence == 0 && m.writing.number == 0 && !m.outcomeUnknown && !m.hasUnreleasedRecord()
}

// hasUnreleasedRecord says that the record names a tenure of this run that is over: nobody trusts it.
func (m *Machine) hasUnreleasedRecord() bool {
	return m.current.fence == 0 && m.view.held() && m.view.Boot == m.cfg.Boot
}

// Tick says that time has passed.
func (m *Machine) Tick(now time.Time) {
	m.expire(now)
	m.advance(now)
}

// Want says that this candidate wants the lease from now on.
func (m *Machine) Want(now time.Time) {
	m.expire(now)
	m.wanted = true
	m.advance(now)
}

// Unwant says that this candidate does not want the lease any more, and hands nothing out: a tenure ends at once and is
// released.
func (m *Machine) Unwant(now time.Time) {
	m.expire(now)
	m.wanted = false
	if m.current.fence != 0 {
		m.endEpoch(Released)
	}
	m.advance(now)
}

// expire ends what has run out: trust, and patience with requests.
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

// advance does everything that is due. It runs at the end of every event, and sets the next deadline.
func (m *Machine) advance(now time.Time) {
	m.deadline = time.Time{}
	if m.current.fence != 0 {
		m.advanceHandover(now)
	}
	m.readIfDue(now)
	switch {
	case m.writing.number != 0 || m.outcomeUnknown: // one write at a time, and none in the dark
	case m.current.fence != 0:
		if m.due(now, m.current.renewAt) {
			m.write(now, Record{Fence: m.current.fence})
		}
	case !now.Before(m.pollAt): // what is known is old: revisions can have been given again since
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

// readIfDue reads the record when something is uncertain, when nothing is known yet, and when the watch may have fallen silent.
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

// write sends a record of this run at the revision of the view.
func (m *Machine) write(now time.Time, r Record) {
	m.lastRequest++
	m.writing = request{m.lastRequest, now}
	r.Holder, r.Boot, r.TTL, r.Sent = m.cfg.ID, m.cfg.Boot, m.cfg.TTL, now.Sub(m.startedAt)
	m.actions = append(m.actions, Action{Kind: Write, Request: m.lastRequest, Record: r, Expected: m.view.Revision})
}

// abandonWrite gives up the write in flight: whether it is carried out is unknown.
func (m *Machine) abandonWrite(now time.Time) {
	m.writing, m.outcomeUnknown = request{}, true
	m.backOff(now)
}

// backOff gives the read in flight up, and puts the next one off: not at all after the first failure, then longer and longer, up to a
// twentieth of the TTL.
func (m *Machine) backOff(now time.Time) {
	m.reading = request{}
	if m.failures++; m.failures > 2 {
		m.retryAt = now.Add(m.jittered(m.cfg.TTL / 320 << min(m.failures-3, 4)))
	}
}

// claimAt is when this standby may claim what it sees.
func (m *Machine) claimAt() time.Time {
	v := &m.view
	at := v.since
	if v.heldUntil.After(at) {
		at = v.heldUntil
	}
	switch {
	case v.Successor == m.cfg.ID:
	case v.Successor != "" || m.isOutranked():
		at = at.Add(min(m.cfg.TTL/20, 100*time.Millisecond) + v.claimJitter)
	case len(m.peers) > 0:
		at = at.Add(v.claimJitter)
	}
	return at
}

// endEpoch ends the tenure.
func (m *Machine) endEpoch(reason Reason) {
	m.actions = append(m.actions, Action{Kind: End, Fence: m.current.fence, Reason: reason})
	m.current = leaseEpoch{}
}

// due says whether a moment has come; if not, it sets the deadline.
func (m *Machine) due(now, at time.Time) bool {
	if now.Before(at) {
		m.wakeAt(at)
		return false
	}
	return true
}

func (m *Machine) wakeAt(at time.Time) {
	if m.deadline.IsZero() || at.Before(m.deadline) {
		m.deadline = at
	}
}

// jittered draws a time between half of d and d.
func (m *Machine) jittered(d time.Duration) time.Duration {
	return d/2 + time.Duration(m.jitter(int64(d/2)+1))
}
