package leases

import "time"

// Peer is another live candidate that wants the same lease.
type Peer struct {
	ID       string
	Priority int       // the candidate with the highest value should hold the lease
	since    time.Time // when the peer was first seen with this priority
}

// maxDeclined caps the handover backoff. The wait doubles after each handover that the successor does not claim, up to
// 64 times its initial length.
const maxDeclined = 6

// Peers sets this candidate's priority and replaces the list of the other candidates. The machine takes ownership of
// the slice others.
func (m *Machine) Peers(now time.Time, priority int, others []Peer) {
	m.expire(now)
	for i := range others {
		p := &others[i]
		p.since = now
		for _, o := range m.peers {
			if o.ID == p.ID && o.Priority == p.Priority {
				p.since = o.since
			}
		}
	}
	m.priority, m.peers = priority, others
	m.advance(now)
}

// isOutranked reports whether a live peer has a higher priority than this candidate. It ignores the previous holder,
// which has just released the lease or died.
func (m *Machine) isOutranked() bool {
	for _, p := range m.peers {
		if p.Priority > m.priority && p.ID != m.view.Holder {
			return true
		}
	}
	return false
}

// advanceHandover starts, cancels or completes the handover of the lease to a peer. The handover
// completes only after the owner has called Idle.
func (m *Machine) advanceHandover(now time.Time) {
	t, successor := &m.current, m.pickSuccessor(now)
	reason := HandedOver
	if t.offered {
		reason = Offered
	}
	switch {
	case successor == "" && t.yielding:
		t.offered, t.yielding, t.idle = false, false, false
		m.actions = append(m.actions, Action{Kind: Keep})
	case successor != "" && !t.yielding:
		t.yielding = true
		m.actions = append(m.actions, Action{Kind: HandOver, Reason: reason})
	case successor != "" && t.idle:
		m.successor, m.offers.open = successor, t.offered
		if !t.offered {
			m.declined = min(m.declined+1, maxDeclined)
		}
		m.endEpoch(reason)
	}
}

// pickSuccessor returns the ID of the peer that should take over the lease, or "" if there is none. A peer qualifies if
// it has had a higher priority than this candidate for half a TTL of the current epoch, or for longer after unclaimed
// handovers. Every peer qualifies while the lease is offered. The highest priority wins, and then the lowest ID. It
// schedules a Tick for when the next peer will qualify.
func (m *Machine) pickSuccessor(now time.Time) string {
	var best Peer
	for _, p := range m.peers {
		since := p.since
		if m.current.began.After(since) {
			since = m.current.began
		}
		if !m.current.offered && (p.Priority <= m.priority || !m.due(now, since.Add(m.cfg.TTL/2<<m.declined))) {
			continue
		}
		if best.ID == "" || p.Priority > best.Priority || p.Priority == best.Priority && p.ID < best.ID {
			best = p
		}
	}
	return best.ID
}

// Idle reports to the machine that no job is in flight, in response to a [HandOver] action. The owner must not deliver
// jobs again before a [Keep] or the next [Begin].
func (m *Machine) Idle(now time.Time) {
	m.expire(now)
	m.current.idle = m.current.yielding
	m.advance(now)
}
