package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// leading returns the agent that serves the queue, or nil.
func (s *sim) leading() *simAgent {
	for _, a := range s.agents {
		if !a.dead && a.member.Leads() && a.member.lead.term == s.srv.leading {
			return a
		}
	}
	return nil
}

// every repeats a fault for as long as faults happen.
func (s *sim) every(d time.Duration, fault func()) {
	for t := d; t < faultsEnd; t += d {
		s.at(t+s.between(0, d/10), fault)
	}
}

// crashLeader kills the leader, so that another agent depends on what the journal has.
func (s *sim) crashLeader() {
	if a := s.leading(); a != nil {
		a.crash(500 * ms)
	}
}

// purgeJournals has an operator purge the journal under its leader, who has time to notice before it is killed.
func (s *sim) purgeJournals() {
	s.every(4*sec, func() {
		if v := s.srv; s.leading() != nil {
			v.recs = v.recs[len(v.recs)-s.r.Intn(2):]
			s.log("the journal is purged, and keeps %d", len(v.recs))
			s.at(s.now+2*idleAnchorHeartbeats*s.w.beat, s.crashLeader)
		}
	})
}

// capJournal gives the journal room for a few snapshots, far less than the leader would keep.
func (s *sim) capJournal() {
	s.srv.journalBytes = 60 << 10
	s.every(4*sec, s.crashLeader)
}

// atLimit reports whether the journal's own limit refuses a record.
func (v *simServer) atLimit(size int) bool {
	if v.journalBytes == 0 {
		return false
	}
	for _, r := range v.recs {
		size += len(r.data)
	}
	return size > v.journalBytes
}

// restoreBackups puts older copies of the queue's stream under the journal, which stays.
func (s *sim) restoreBackups() {
	s.every(6*sec, func() {
		s.srv.syncQ()
		s.at(s.now+s.between(100*ms, 4*sec), func() {
			s.log("a backup of the stream is restored")
			s.restartServer()
			s.srv.syncedQ()
			s.check.powerFailed(s.srv)
		})
	})
}

// holdLeaders keeps one leader after the other from leading for a while.
func (s *sim) holdLeaders() {
	s.every(2*sec, func() {
		if a := s.leading(); a != nil {
			a.run(func() { a.member.Hold("test", "an operator says so") })
			a.after(3*sec, func() { a.member.Hold("test", "") })
		}
	})
}

// tampered returns a fault profile in which an operator's fault is the only one that ends a term.
func tampered(fault func(*sim)) func(*faultProfile) {
	return func(w *faultProfile) { w.only, w.loss, w.late, w.unsure, w.script = "none", 0, 0, 0.01, fault }
}

func simKind(f *jobRecord) string { return []string{"mail", "sms", ""}[f.id%3] }

// pauseKinds has an operator pause one kind after another, and resume them before the faults end.
func (s *sim) pauseKinds() {
	s.every(sec, func() {
		var set api.QueueControls
		if s.now < faultsEnd-2*sec {
			set.PausedKinds = []api.PausedKind{{Kind: []string{"mail", "sms", "other"}[s.r.Intn(3)]}}
		}
		s.control(set)
	})
}
