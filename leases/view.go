package leases

import (
	"errors"
	"time"
)

// Stored says that a record is stored at a revision: the write with this number was carried out, or the watch has shown it (0). It may
// come late, and more than once.
func (m *Machine) Stored(now time.Time, number uint64, s Seen) {
	m.expire(now)
	if s.Revision > m.view.Revision {
		m.learn(now, s)
	}
	if number != 0 && m.writing.number == number {
		m.writing = request{}
	}
	m.advance(now)
}

// NotStored says that a write failed. It may have been carried out all the same, or may be later: also "conflict" has been said of writes
// that were.
func (m *Machine) NotStored(now time.Time, number uint64) {
	m.expire(now)
	if m.writing.number == number {
		m.abandonWrite(now)
	}
	m.advance(now)
}

// ReadDone gives the record as the store's leader had it at some moment after the read was asked for, or why there is no answer. That
// there is no bucket is [ErrGone].
func (m *Machine) ReadDone(now time.Time, number uint64, s Seen, err error) {
	m.expire(now)
	// That there is nothing has no revision: it counts only if it was asked after the newest thing that is known.
	m.handleRead(now, s, err, s.Revision == 0 && number <= m.learnedAfter)
	m.advance(now)
}

func (m *Machine) handleRead(now time.Time, s Seen, err error, outdated bool) {
	v := &m.view
	m.reading = request{}
	switch {
	case errors.Is(err, ErrGone) && !outdated:
		m.learnNoRecord(now)
		m.bucketGone, m.outcomeUnknown = true, false
		m.backOff(now)
		return
	case err != nil, outdated:
		m.backOff(now)
		return
	case s.Revision == 0:
		m.learnNoRecord(now)
	case s == v.Seen:
	case s.Revision >= v.Revision, m.current.fence != 0 && s.Boot == m.cfg.Boot && s.Fence == m.current.fence:
		m.learn(now, s)
		m.pollAt = now.Add(m.pollInterval()) // the watch should have shown it
	default:
		// An old leader has answered, or the server has lost its last writes. Then this record is waited for like any other.
		if v.older == (Seen{}) || s != v.older && !s.Released { // a release is worth no wait of its own
			v.olderSince = now
		}
		v.older = s
		if now.Sub(v.olderSince) < m.holderTTL(s) {
			m.backOff(now)
			return
		}
		m.learn(now, s)
		v.heldUntil = time.Time{}
	}
	v.older, m.bucketGone, m.outcomeUnknown = Seen{}, false, false
	if !now.Before(m.pollAt) {
		m.pollAt = now.Add(m.pollInterval())
	}
}

// pollInterval draws the time between two looks when the watch may have fallen silent.
func (m *Machine) pollInterval() time.Duration {
	return m.jittered(min(m.cfg.TTL/33, 300*time.Millisecond))
}

// learnNoRecord takes in that there is no record, nor a mark of one.
func (m *Machine) learnNoRecord(now time.Time) {
	if !m.view.known || m.view.Revision != 0 {
		m.learn(now, Seen{})
	}
}

// learn takes in a record that is another one than was known.
func (m *Machine) learn(now time.Time, s Seen) {
	v, mine := &m.view, s.held() && s.Boot == m.cfg.Boot
	fresh, first := s.Fence > v.highestFence, s.Revision == 0 && v.highestFence == 0
	if s.Fence != v.Fence {
		v.epochSince = now
	}
	v.Seen, v.known, v.since, v.older, v.highestFence = s, true, now, Seen{}, max(v.highestFence, s.Fence)
	v.longestTTL = max(v.longestTTL, m.cfg.TTL, s.TTL)
	v.claimJitter = time.Duration(m.jitter(int64(min(m.cfg.TTL/100, 20*time.Millisecond))))
	m.failures, m.retryAt, m.learnedAfter = 0, time.Time{}, m.lastRequest
	ttl := m.holderTTL(s)
	if m.pollAt = now.Add(ttl/5 + m.jittered(ttl/100)); !s.held() {
		m.pollAt = now // the watch can be late: it is read before it is claimed
	}
	switch {
	case s.Released, mine, s.absent() && (m.current.fence != 0 || first):
		v.heldUntil = time.Time{}
	case !s.absent():
		v.heldUntil = now.Add(ttl)
	default: // who held it last, seen or not, may not know yet that it is deleted
		if at := now.Add(v.longestTTL); at.After(v.heldUntil) {
			v.heldUntil = at
		}
	}
	if !mine {
		m.successor = ""
	}
	for _, p := range m.peers {
		if p.ID == s.Holder && p.Priority > m.priority { // a higher one does take it
			m.declined = 0
		}
	}
	switch t := &m.current; {
	case t.fence != 0 && mine && s.Fence == t.fence:
		m.extendTrust(s.Sent)
	case t.fence != 0 && s.absent():
		m.endEpoch(Vanished)
	case t.fence != 0:
		m.endEpoch(Replaced)
	case mine && fresh && m.wanted && now.Before(m.startedAt.Add(s.Sent+m.cfg.trustPeriod())): // a claim, and good for something
		*t = leaseEpoch{fence: s.Fence, began: now}
		m.extendTrust(s.Sent)
		m.actions = append(m.actions, Action{Kind: Begin, Fence: s.Fence})
	}
}

// holderTTL is for how long a record must not have changed before its holder is taken for dead.
func (m *Machine) holderTTL(s Seen) time.Duration {
	if s.TTL == 0 {
		return m.cfg.TTL
	}
	return s.TTL
}

// extendTrust moves trust to what a write that was carried out gives, counted from when it was sent.
func (m *Machine) extendTrust(sent time.Duration) {
	at := m.startedAt.Add(sent)
	if until := at.Add(m.cfg.trustPeriod()); until.After(m.current.until) {
		m.current.until = until
	}
	m.current.renewAt = at.Add(m.cfg.renewInterval() - time.Duration(m.jitter(int64(m.cfg.renewInterval()/10))))
}

// Status is what a candidate may do, and what it knows.
type Status struct {
	// Fence is that of this candidate's own tenure, which lasts until Until, on this process's monotonic clock; 0 without one.
	Fence uint64
	Until time.Time
	// Yielding says that the lease is being handed over as soon as nothing is in flight.
	Yielding bool
	Wanted   bool
	// Holder is who holds the lease as far as is known; "" is nobody. HolderFence is its tenure's, and Since when that was first seen here.
	Holder      string
	HolderFence uint64
	Since       time.Time
	// Gone says that there is no bucket, and so no lease.
	Gone bool
}

// Status returns what the machine knows. What may be done holds until the next event.
func (m *Machine) Status() Status {
	v := &m.view
	s := Status{Fence: m.current.fence, Until: m.current.until, Yielding: m.current.yielding, Wanted: m.wanted, Gone: m.bucketGone}
	if v.held() {
		s.Holder, s.HolderFence, s.Since = v.Holder, v.Fence, v.epochSince
	}
	return s
}
