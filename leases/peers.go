package leases

import "time"

// Peer is another candidate: it is alive and wants the lease.
type Peer struct {
	ID       string
	Priority int       // the highest holds
	since    time.Time // it has had its priority
}

// maxDeclined bounds how much longer a holder waits each time that nobody took what it handed over: 64 times.
const maxDeclined = 6

// Peers says which other candidates there are now, and this candidate's own priority. The slice is the machine's from now on.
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

// isOutranked says that a higher candidate than this one lives. One that has just held the lease, and released it or died,
// does not count.
func (m *Machine) isOutranked() bool {
	for _, p := range m.peers {
		if p.Priority > m.priority && p.ID != m.view.Holder {
			return true
		}
	}
	return false
}

// advanceHandover hands over to a higher candidate that has come to stay.
func (m *Machine) advanceHandover(now time.Time) {
	t, higher := &m.current, m.pickSuccessor(now)
	switch {
	case higher == "" && t.yielding:
		t.yielding, t.idle = false, false
		m.actions = append(m.actions, Action{Kind: Keep})
	case higher != "" && !t.yielding:
		t.yielding = true
		m.actions = append(m.actions, Action{Kind: HandOver})
	case higher != "" && t.idle:
		m.successor, m.declined = higher, min(m.declined+1, maxDeclined)
		m.endEpoch(HandedOver)
	}
}

// pickSuccessor names the candidate that should hold the lease instead of this one: the highest of those that have stayed for half a TTL in
// this tenure, the first by name among equals; "" is nobody. It sets the deadline for the next one to have stayed.
func (m *Machine) pickSuccessor(now time.Time) string {
	var best Peer
	for _, p := range m.peers {
		if p.Priority <= m.priority {
			continue
		}
		since := p.since
		if m.current.began.After(since) {
			since = m.current.began
		}
		if !m.due(now, since.Add(m.cfg.TTL/2<<m.declined)) {
			continue
		}
		if best.ID == "" || p.Priority > best.Priority || p.Priority == best.Priority && p.ID < best.ID {
			best = p
		}
	}
	return best.ID
}

// Idle says that nothing is in flight, in answer to [HandOver], and that nothing will be handed out before [Keep] or the
// next [Begin].
func (m *Machine) Idle(now time.Time) {
	m.expire(now)
	m.current.idle = m.current.yielding
	m.advance(now)
}
