package leader

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/version"
)

// These are the journal features and abilities of earlier releases, as far as this one looks at them.
var (
	abilitiesOf120 = []string{journal.FeatureIsolation, journal.FeatureLocks}
	abilitiesOf130 = append(slices.Clone(abilitiesOf120), "paused_schedules")
	abilitiesOf140 = append(slices.Clone(abilitiesOf130), "publish_tokens")
)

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
		"1.4.0":                              {abilitiesOf140, true, Dry},
		"1.3.0":                              {abilitiesOf130, false, Wait},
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

func TestThePreviousReleaseFindsTheAbilitiesThatItNeeds(t *testing.T) {
	listed := newFixture(t, 1).beatWith(abilitiesOf140).Abilities
	for _, ability := range abilitiesOf140 {
		expect.Equal(t, ability, slices.Contains(listed, ability), true)
	}
}

// Without its mark, a release could not be told from its predecessor, and so the next one could not keep that from leading.
func TestThisReleaseHasAMark(t *testing.T) {
	isCurrent := func(ability string) bool {
		number, isMark := strings.CutPrefix(ability, "release_")
		return isMark && semver.Compare("v"+strings.ReplaceAll(number, "_", "."), semver.MajorMinor("v"+version.Source)) >= 0
	}
	expect.Equal(t, "the journal knows it", slices.ContainsFunc(journal.KnownFeatures(), isCurrent), true)
	expect.Equal(t, "heartbeats list it", slices.ContainsFunc(ownAbilities, isCurrent), true)
	expect.Equal(t, "the journal requires it, which would bar the previous release", slices.ContainsFunc(ownFeatures.Names, isCurrent), false)
}

func TestAnUnknownRequestIsRefused(t *testing.T) {
	s := newFixture(t, 2)
	for _, d := range []Do{{}, {Steps: &StepRequest{}}} {
		var refusal error
		s.agents[1].run(func() { s.agents[1].member.sendDo(d, func(_ *Answer, err error) { refusal = err }) })
		s.until("the request has ended", func() bool { return refusal != nil })
		expect.Equal(t, "the error", refusal, ErrUnknownRequest)
	}
}

// oldLeaderWorld makes the leader look like an older one, and counts the takes and the Do requests that reach it.
type oldLeaderWorld struct {
	World
	abilities []string
	asked     int
}

func (w *oldLeaderWorld) Ask(r *Request, done func(*Answer, error), work func()) {
	if r.Do != nil || r.Take != nil {
		w.asked++
	}
	w.World.Ask(r, func(a *Answer, err error) {
		if a != nil && a.Abilities != nil {
			a.Abilities = w.abilities
		}
		done(a, err)
	}, work)
}

func TestAMemberAsksNothingOfAnOldLeader(t *testing.T) {
	s := newFixture(t, 2)
	s.store(1, "p0.k1")
	m := s.agents[1].member
	current := m.w
	old := &oldLeaderWorld{World: current, abilities: abilitiesOf120}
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

// A leader of 1.4.0 lists the same while an agent of 1.3.0 is among its members, so work must go on.
func TestAMemberReportsALeaderOf130AndKeepsWorking(t *testing.T) {
	s := newFixture(t, 2)
	s.store(1, "p0.k1")
	m := s.agents[1].member
	m.w = &oldLeaderWorld{World: m.w, abilities: abilitiesOf130}
	s.run(3 * sec)
	r, _ := s.take(s.agents[1], Take{Max: 1})
	expect.Equal(t, "the jobs", len(r.Taken), 1)
	expect.Equal(t, "the problem", m.reports.reported[0].Reason, "leader_too_old")
}
