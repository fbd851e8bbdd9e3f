package leader

import (
	"fmt"
	"math/rand"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// Each history is played again for each of its records. The record's author dies when the server has stored it, before
// the confirmation arrives. Every promise of the simulation must hold all the same.
func TestFailoverAfterEveryRecord(t *testing.T) {
	for name, change := range map[string]func(*faultProfile){
		"delays, ids and locks": func(w *faultProfile) { mixed(w); w.locked = true },
		"steps and sources":     func(w *faultProfile) { sourced(w); stepped(w) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := faultProfile{simTiming: fast, messages: 1, credit: 3, nack: 0.3, orphans: 0.5, only: "none"}
			change(&w)
			const seed = 0
			records, failovers := playShortHistory(t, w, seed, 0).srv.lastJ, 0
			for record := uint64(3); record <= records; record += longtest.Size[uint64](17, 1) { // a new journal has two records
				failovers += min(playShortHistory(t, w, seed, record).check.terms-1, 1)
			}
			t.Logf("seed %d: %d records, %d failovers", seed, records, failovers)
			if failovers == 0 {
				t.Error("no crash led to a failover")
			}
		})
	}
}

// playShortHistory runs a few jobs to their end. It kills the author of the journal record with the sequence fatal, if there is one.
func playShortHistory(t *testing.T, w faultProfile, seed int64, fatal uint64) fixture {
	s := emptyFixture(t)
	s.r, s.w, s.def = rand.New(rand.NewSource(seed)), w, w.definition()
	s.w.afterRecord = func(author string) {
		if s.srv.lastJ == fatal {
			s.at(s.now, func() { s.crashBoot(author) })
		}
	}
	s.start(0)
	s.start(1)
	for range 10 {
		s.at(s.between(0, 300*ms), s.publishAny)
	}
	s.until(fmt.Sprintf("all jobs of seed %d end after a crash at record %d", seed, fatal), func() bool { return s.now > sec && len(s.check.left()) == 0 })
	return s
}

// crashBoot kills the agent with the given boot id, and starts it again a second later.
func (s *sim) crashBoot(boot string) {
	for _, a := range s.agents {
		if a.boot == boot {
			s.check.ends(a)
			a.crash(sec)
		}
	}
}

func TestADefinitionThatChangesDuringRecoveryIsApplied(t *testing.T) {
	s := emptyFixture(t)
	s.start(0)
	a := s.agents[0]
	a.member.o.background = func(work, done func()) {
		work()
		a.after(ms, func() {
			s.def.Limits.InFlight++
			a.member.Define(s.def)
			done()
			if q := a.member.lead.q; q != nil && q.Definition().Limits.InFlight != s.def.Limits.InFlight {
				t.Errorf("the queue's limit is %d, want %d", q.Definition().Limits.InFlight, s.def.Limits.InFlight)
			}
		})
	}
	s.until("the agent leads", a.member.Leads)
	s.store(50, "p0.k1")
	if r, _ := s.take(a, Take{Max: 50}); len(r.Taken) != s.def.Limits.InFlight {
		t.Errorf("%d jobs started under a limit of %d", len(r.Taken), s.def.Limits.InFlight)
	}
}
