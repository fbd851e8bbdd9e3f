package leases

import (
	"errors"
	"time"
)

// Stored reports to the machine that the record s is in the bucket. number is the Request of the Write that succeeded,
// or 0 if the record comes from the watch. The report may be late or repeated.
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

// NotStored reports to the machine that the Write with this request number returned an error. The machine treats the
// outcome as unknown, because the write may have been applied or may still be. Even a conflict error can be returned
// for a write that was applied.
func (m *Machine) NotStored(now time.Time, number uint64) {
	m.expire(now)
	if m.writing.number == number {
		m.abandonWrite(now)
	}
	m.advance(now)
}

// ReadDone reports to the machine the result of the Read with this request number. s must be the record as the store's
// leader had it at some moment after the Read was issued. If the read failed, err says why; pass [ErrGone] if the
// bucket does not exist.
func (m *Machine) ReadDone(now time.Time, number uint64, s Seen, err error) {
	m.expire(now)
	// A "not found" result has no revision to order it by. It counts only if the read was issued after the view last
	// changed.
	m.handleRead(now, s, err, s.Revision == 0 && number <= m.learnedAfter)
	m.advance(now)
}

// handleRead updates the view with the result of a read. outdated marks a result without a revision that may be older
// than the view. Such a result counts as a failed read.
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
		m.pollAt = now.Add(m.pollInterval()) // the watch has missed this record, so poll again soon
	default:
		// The record is older than the view. Either a former stream leader has answered, or the server has lost its
		// last writes. Accept the record only after it has stayed unchanged for its TTL, when no holder can still rely
		// on it.
		if v.older == (Seen{}) || s != v.older && !s.Released { // a release does not restart the wait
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

// pollInterval returns a randomized delay between two reads, for use while the watch may have stalled.
func (m *Machine) pollInterval() time.Duration {
	return m.jittered(min(m.cfg.TTL/33, 300*time.Millisecond))
}

// learnNoRecord updates the view after a read has found neither a lease record nor a delete marker.
func (m *Machine) learnNoRecord(now time.Time) {
	if !m.view.known || m.view.Revision != 0 {
		m.learn(now, Seen{})
	}
}

// learn replaces the view with the record s, and recomputes when this candidate may next poll and claim. It then
// extends, ends or begins this candidate's lease epoch, depending on whose record s is.
func (m *Machine) learn(now time.Time, s Seen) {
	v, mine := &m.view, s.held() && s.Boot == m.cfg.Boot
	fresh, first := s.Fence > v.highestFence, s.Revision == 0 && v.highestFence == 0
	if s.Fence != v.Fence {
		v.epochSince = now
	}
	v.Seen, v.known, v.since, v.older, v.highestFence = s, true, now, Seen{}, max(v.highestFence, s.Fence+s.Reserved)
	v.longestTTL = max(v.longestTTL, m.cfg.TTL, s.TTL)
	v.claimJitter = time.Duration(m.jitter(int64(min(m.cfg.TTL/100, 20*time.Millisecond))))
	m.failures, m.retryAt, m.learnedAfter = 0, time.Time{}, m.lastRequest
	ttl := m.holderTTL(s)
	if m.pollAt = now.Add(ttl/5 + m.jittered(ttl/100)); !s.held() {
		m.pollAt = now // the watch can lag, so read the record before claiming
	}
	switch {
	case s.Released, mine, s.absent() && (m.current.fence != 0 || first):
		v.heldUntil = time.Time{}
	case !s.absent():
		v.heldUntil = now.Add(ttl)
	default: // the last holder, even an unseen one, may not have noticed the deletion yet
		if at := now.Add(v.longestTTL); at.After(v.heldUntil) {
			v.heldUntil = at
		}
	}
	if !mine {
		m.successor = ""
	}
	if fresh && s.held() {
		m.offers.noteClaim(mine, now)
	}
	for _, p := range m.peers {
		if p.ID == s.Holder && p.Priority > m.priority { // a higher-priority peer has claimed the lease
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
	case mine && fresh && m.wanted && now.Before(m.startedAt.Add(s.Sent+m.cfg.trustPeriod())): // our new claim, still trusted
		*t = leaseEpoch{fence: s.Fence, began: now}
		m.extendTrust(s.Sent)
		m.actions = append(m.actions, Action{Kind: Begin, Fence: s.Fence})
	}
}

// holderTTL returns how long the record s must stay unchanged before its holder counts as dead. If the record has no
// TTL, it returns this candidate's.
func (m *Machine) holderTTL(s Seen) time.Duration {
	if s.TTL == 0 {
		return m.cfg.TTL
	}
	return s.TTL
}

// extendTrust extends the trust deadline after a write was stored, and schedules the next renewal. Both count from
// sent, the time at which the write was sent, so a late response cannot lengthen the lease.
func (m *Machine) extendTrust(sent time.Duration) {
	at := m.startedAt.Add(sent)
	if until := at.Add(m.cfg.trustPeriod()); until.After(m.current.until) {
		m.current.until = until
	}
	m.current.renewAt = at.Add(m.cfg.renewInterval() - time.Duration(m.jitter(int64(m.cfg.renewInterval()/10))))
}

// Status is a snapshot of a candidate's state: whether it holds the lease, and which holder it last saw.
type Status struct {
	// Fence is this candidate's fencing token, or 0 if it does not hold the lease. The lease is valid before Until, on
	// this process's monotonic clock.
	Fence uint64
	Until time.Time
	// Yielding is true if the lease will be handed over as soon as no job is in flight.
	Yielding bool
	Wanted   bool
	// Holder is the last known holder of the lease, or "" if there is none. HolderFence is that holder's fencing token,
	// and Since is when this candidate first saw the token.
	Holder      string
	HolderFence uint64
	Since       time.Time
	// Gone is true if the bucket does not exist, so that no candidate can hold the lease.
	Gone bool
}

// Status returns a snapshot of the machine's state. It stays valid until the next event.
func (m *Machine) Status() Status {
	v := &m.view
	s := Status{Fence: m.current.fence, Until: m.current.until, Yielding: m.current.yielding, Wanted: m.wanted, Gone: m.bucketGone}
	if v.held() {
		s.Holder, s.HolderFence, s.Since = v.Holder, v.Fence, v.epochSince
	}
	return s
}
