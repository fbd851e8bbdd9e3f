package leader

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// lose takes messages out of the stream, as a server does that cannot load their block.
func (s fixture) lose(from, to uint64) {
	for _, m := range s.srv.msgs {
		if from <= m.seq && m.seq <= to {
			m.gone = s.now
			if s.srv.elsewhere != nil {
				s.srv.elsewhere[m.seq] = true
			}
		}
	}
}

// stepDown lets the replica lead that has the lost messages.
func (v *simServer) stepDown() {
	for _, m := range v.msgs {
		if v.elsewhere[m.seq] {
			m.gone = 0
		}
	}
	clear(v.elsewhere)
}

func (v *simServer) locate(seq uint64) Location {
	switch {
	case v.elsewhere[seq]:
		return OnlyOnReplica
	case v.elsewhere != nil && slices.ContainsFunc(v.msgs, func(m *simMessage) bool { return m.seq == seq && m.gone == 0 }):
		return AtStreamLeader
	}
	return Nowhere
}

func (s fixture) lost() uint64 {
	if a := s.leading(); a != nil && a.member.Leads() {
		return a.member.lead.q.State().Losses().Recent(a.Now())
	}
	return 0
}

func (s fixture) failOver() {
	terms := s.check.terms
	s.agents[0].reconnected()
	s.until("a new term serves", func() bool { return s.check.terms > terms && s.agents[0].member.Leads() })
	s.run(10 * sec)
}

func (s fixture) ack(n int) {
	s.agents[0].member.Settle(s.hold(s.agents[0], n, queue.Ack), func([]queue.Status) {})
	s.run(10 * sec)
}

func TestEachLostJobIsCountedOnce(t *testing.T) {
	for name, lose := range map[string]func(fixture){
		"the first ones":  func(s fixture) { s.lose(1, 30) },
		"in the middle":   func(s fixture) { s.lose(41, 70) },
		"the newest ones": func(s fixture) { s.lose(71, 100) },
		"scattered":       func(s fixture) { s.lose(1, 10); s.lose(21, 21); s.lose(51, 69) },
	} {
		for _, newLeader := range []bool{false, true} {
			s := newFixture(t, 1)
			s.store(100, "p0.k1")
			s.run(10 * sec)
			if lose(s); newLeader {
				s.failOver()
			}
			s.until(name+" are counted", func() bool { return s.lost() == 30 })
			s.failOver()
			s.ack(70)
			s.failOver()
			s.run(time.Minute)
			if warning := s.agents[0].member.lead.warning(); s.lost() != 30 || !strings.Contains(warning, "jobs (30)") {
				t.Errorf("%s: %d are lost in the end, and the status says %q", name, s.lost(), warning)
			}
		}
	}
}

func TestNoPurgePassesAJobThatAnotherReplicaHas(t *testing.T) {
	s := newFixture(t, 1)
	s.srv.elsewhere = map[uint64]bool{}
	s.store(100, "p0.k1")
	s.lose(41, 70)
	s.failOver()
	s.ack(70)
	s.failOver()
	s.store(1, "p0.k1")
	s.ack(1)
	if warning := s.agents[0].member.lead.warning(); len(s.srv.elsewhere) != 30 || s.srv.count() != 0 || !strings.Contains(warning, "another replica") {
		t.Errorf("the replica has %d jobs, the stream %d, and the status says %q", len(s.srv.elsewhere), s.srv.count(), warning)
	}
	clear(s.srv.elsewhere) // the operator has given them up
	s.until("purges go on", s.agents[0].member.lead.mayPurge)
}

// A busy queue never compares its counts with the stream's, so only the look at the replicas shows that the jobs are back.
func TestPurgesWaitUntilReturnedJobsAreListed(t *testing.T) {
	s := newFixture(t, 1)
	s.srv.elsewhere = map[uint64]bool{}
	s.store(1, "p1.k1") // it stays, so that the stream's first message does not change
	s.store(100, "p0.k1")
	s.lose(41, 70)
	s.failOver()
	s.ack(70)
	l := s.agents[0].member.lead
	s.srv.stepDown()
	s.until("purges go on", func() bool {
		l.lastCountDiff = 0
		return l.mayPurge()
	})
	if l.q.Size() < 31 || s.lost() != 0 {
		t.Fatalf("the leader knows of %d messages, and %d count as lost", l.q.Size(), s.lost())
	}
	s.ack(30)
}

func TestADeletedJobIsNoSignOfDamage(t *testing.T) {
	s := newFixture(t, 1)
	s.store(1, "p0.k1")
	s.failOver()
	s.hold(s.agents[0], 1, queue.Nack) // it stays, so that the stream's first message does not change
	l := s.agents[0].member.lead
	for range 100 {
		s.srv.store("p0.k1")
	}
	s.lose(50, 50) // before anybody has read it
	s.run(100 * ms)
	s.agents[0].member.Settle(s.hold(s.agents[0], 99, queue.Ack), func([]queue.Status) {})
	s.until("the job is counted", func() bool {
		l.lastCountDiff = 0
		return s.lost() == 1
	})
	if warning := l.warning(); strings.Contains(warning, "damaged") {
		t.Errorf("the status says %q", warning)
	}
}

func TestTheJournalGivesUpAnErasedTenantsErrors(t *testing.T) {
	s := newFixture(t, 1)
	a := s.agents[0]
	inJournal := func() bool {
		return slices.ContainsFunc(s.srv.recs, func(r simRecord) bool { return bytes.Contains(r.data, []byte("secret")) })
	}
	s.store(1, "p0.k1")
	nack := s.hold(a, 1, queue.Nack)
	nack[0].Reason, nack[0].Delay = "secret", time.Hour
	a.member.Settle(nack, func([]queue.Status) {})
	s.until("the journal has the error", inJournal)
	var goneIn time.Duration
	s.check.all[0].cancelled = true
	a.member.Do(Do{Purge: &Purge{Key: new("k1"), Cancel: true}}, func(*Answer) {
		a.member.Do(Do{Tenant: &Tenant{Key: new("k1"), Erase: new(uint64(1))}}, func(r *Answer) { goneIn = r.Tenant.GoneIn })
	})
	s.until("the tenant is erased", func() bool { return goneIn > 0 })
	for end := s.now + goneIn; s.now < end; {
		s.run(min(time.Minute, end-s.now))
	}
	if inJournal() {
		t.Errorf("after %v, the journal still has the error", goneIn)
	}
}
