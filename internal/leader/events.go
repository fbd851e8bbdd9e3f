package leader

import "github.com/fairlead/fairlead/internal/core/journal"

// EventPosition returns the position in the event stream of the newest event that was copied into the queue. ok is true
// only if this agent leads the queue and has scanned all of the queue's messages.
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

// EventPauses returns the pauses of the queue's subscription to events that have occurred since the last call. Each
// pause is given as a position in the event stream. EventPauses returns nil unless this agent leads the queue.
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
