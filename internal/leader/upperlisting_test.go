package leader

import (
	"testing"
	"time"
)

// upperOnlyWorld is a World that lists the upper level, but fails every complete listing while failing is set.
type upperOnlyWorld struct {
	*simAgent
	failing bool
}

func (w *upperOnlyWorld) ListUpper(_ [][]string, done func(*Listing, int)) {
	w.simAgent.List(func(list *Listing, _ error) {
		list.Lines = map[string]int{"p0.k1": list.Lines["p0.k1"]}
		done(list, 1)
	})
}

func (w *upperOnlyWorld) List(done func(*Listing, error)) {
	if w.failing {
		w.After(sec, func() { done(nil, errSilence) })
		return
	}
	w.simAgent.List(done)
}

// leadWithUpperListing starts a leader that knows of one urgent job, but not of the three jobs below it.
func leadWithUpperListing(t *testing.T) (fixture, *upperOnlyWorld) {
	s := emptyFixture(t)
	s.store(1, "p0.k1")
	s.store(3, "p1.k1")
	s.start(0)
	w := &upperOnlyWorld{simAgent: s.agents[0], failing: true}
	w.member.w = w
	s.until("the upper level is served", func() bool { return w.member.Leads() && w.member.lead.q.HasUpperListing() })
	return s, w
}

func TestAPartlyListedQueueIsNotHandedOver(t *testing.T) {
	s, w := leadWithUpperListing(t)
	s.start(1)
	for _, a := range s.agents[:2] {
		a.member.o.Balance = &Balance{}
		a.member.Define(s.def)
	}
	w.member.o.Balance.Add(10)
	if s.run(3 * handOverIdleHeartbeats * sec); s.check.terms != 1 {
		t.Fatal("the queue changed its leader during the listing")
	}
	w.failing = false
	s.until("the listed queue is handed over", s.agents[1].member.Leads)
}

func TestAPartlyListedQueueKeepsNoRequestForEviction(t *testing.T) {
	_, w := leadWithUpperListing(t)
	var state State
	w.member.lead.handleDo(&Do{Room: &Room{Evict: true}}, func(a *Answer) { state = a.State })
	if kept := len(w.member.lead.capacityRequests); state != Wait || kept > 0 {
		t.Errorf("the answer is %q, and %d requests are kept", state, kept)
	}
}

// The lower levels may hold invalid subjects, which a tenant's filter would miss.
func TestAPurgeOfAPartlyListedQueueReadsAllSubjects(t *testing.T) {
	s, w := leadWithUpperListing(t)
	l, purge := w.member.lead, &Purge{Key: new("k1"), From: 1, Until: 4}
	during := l.purgeRead(purge).Filter
	w.failing = false
	s.until("the listing is complete", l.q.HasListing)
	if after := l.purgeRead(purge).Filter; during != ">" || after != "*.k1" {
		t.Errorf("the filter is %q during the listing, and %q after it", during, after)
	}
}

func TestALeaderThatCannotListTheLowerLevelsStepsDown(t *testing.T) {
	s, w := leadWithUpperListing(t)
	limit := recoveryLimit * w.member.o.Patience
	if took := s.until("the leader steps down", w.member.lead.isStopped); took < limit || took > limit+10*time.Second {
		t.Errorf("it stepped down after %v, with a limit of %v", took, limit)
	}
}
