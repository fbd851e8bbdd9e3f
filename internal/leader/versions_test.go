package leader

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// abilitiesOf120 are what version 1.2.0 lists.
var abilitiesOf120 = slices.DeleteFunc(slices.Clone(previousAbilities), func(name string) bool {
	return name == oldestAbility || name == "restored_ends"
})

// handle passes a request of the process "other" to the leader, and returns the answer.
func (s fixture) handle(r Request) (answer *Answer) {
	r.Boot = "other"
	s.agents[0].run(func() { s.agents[0].member.lead.Handle(&r, func(a *Answer) { answer = a }, func() {}) })
	s.until("the request is answered", func() bool { return answer != nil })
	return answer
}

func (s fixture) beatWith(abilities []string) *Answer {
	return s.handle(Request{Beat: &queue.Beat{Boot: "other"}, Peer: Peer{Features: abilities}})
}

func TestOnlyASupportedAgentGetsJobs(t *testing.T) {
	for name, c := range map[string]struct {
		abilities []string // nil sends no heartbeat
		marked    bool
		state     State
	}{
		"this version, before its heartbeat": {nil, true, Dry},
		"any other, before its heartbeat":    {nil, false, Wait},
		"1.3.0":                              {previousAbilities, false, Dry},
		"1.2.0":                              {abilitiesOf120, false, Wait},
	} {
		s := newFixture(t, 1)
		if c.abilities != nil {
			expect.Equal(t, name+": it is told that it is too old", slices.Contains(s.beatWith(c.abilities).Problems, memberTooOld), c.state == Wait)
		}
		expect.Equal(t, name, s.handle(Request{Take: &Take{No: 1, Max: 1}, Supported: c.marked}).State, c.state)
	}
}

func TestTheJournalKeepsOldAgentsFromLeading(t *testing.T) {
	s := newFixture(t, 1)
	expect.Equal(t, "required", slices.Contains(s.agents[0].member.lead.log.Required(), journal.FeaturePausedSchedules), true)
}

func TestThePreviousReleaseGetsItsPermits(t *testing.T) {
	s := newFixture(t, 1)
	for _, d := range []previousDo{{Locks: true}, {PauseKinds: true}, {PauseSchedules: true}, {PurgeKind: &Purge{Kind: "mail"}}} {
		a := s.handle(Request{Do: &Do{previousDo: d, Plan: new(string)}})
		expect.Equal(t, "granted", a.Locks && a.Granted, true)
	}
	expect.Equal(t, "signals wake", s.handle(Request{Do: &Do{Steps: &StepRequest{}}}).Steps.Wakes, true)
	a := s.beatWith(previousAbilities)
	expect.Equal(t, "it sees a leader like itself", a.Modern && slices.Equal(a.Abilities, previousAbilities), true)
}

// oldLeaderWorld makes the leader look like one of 1.2.0, and counts the takes and the Do requests that reach it.
type oldLeaderWorld struct {
	World
	asked int
}

func (w *oldLeaderWorld) Ask(r *Request, done func(*Answer, error), work func()) {
	if r.Do != nil || r.Take != nil {
		w.asked++
	}
	w.World.Ask(r, func(a *Answer, err error) {
		if a != nil && a.Abilities != nil {
			a.Abilities = abilitiesOf120
		}
		done(a, err)
	}, work)
}

func TestAMemberAsksNothingOfAnOldLeader(t *testing.T) {
	s := newFixture(t, 2)
	s.store(1, "p0.k1")
	m := s.agents[1].member
	current := m.w
	old := &oldLeaderWorld{World: current}
	m.w, m.support = old, supportUnknown

	var refusal error
	m.sendDo(Do{Purge: &Purge{Kind: "mail"}}, func(_ *Answer, err error) { refusal = err })
	s.run(2 * sec)
	r, _ := s.take(s.agents[1], Take{Max: 1})
	expect.Equal(t, "the purge", refusal, ErrNoAnswer)
	expect.Equal(t, "the take", r.State, Wait)
	expect.Equal(t, "requests that have reached the leader", old.asked, 0)
	expect.Equal(t, "the problem", m.reports.reported[0].Reason, "leader_too_old")

	m.w = current
	r, _ = s.take(s.agents[1], Take{Max: 1})
	expect.Equal(t, "jobs from a supported leader", len(r.Taken), 1)
}
