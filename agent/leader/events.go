package leader

import "github.com/fairlead/fairlead/agent/journal"

// EventPosition returns the position of the newest event that was copied into the queue. ok is false unless this agent
// leads the queue and has scanned all of its messages.
func (s *Seat) EventPosition() (p journal.SourcePosition, ok bool) {
	done := make(chan struct{})
	posted := s.Post(func(m *Member) {
		defer close(done)
		if m.Leads() {
			table := m.lead.q.Sources()
			p, ok = table.Events(), table.Scanned(m.lead.q.Known())
		}
	})
	if posted {
		<-done
	}
	return p, ok
}

// EventPauses returns the positions in the event stream at which the queue's subscription has paused since the last
// call. It returns nil unless this agent leads the queue.
func (s *Seat) EventPauses() (pauses []journal.SourcePosition) {
	done := make(chan struct{})
	posted := s.Post(func(m *Member) {
		defer close(done)
		if m.Leads() {
			pauses = m.lead.q.Sources().TakePauses()
		}
	})
	if posted {
		<-done
	}
	return pauses
}
