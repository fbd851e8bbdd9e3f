package leader

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// electionWorld is a world whose clock the test advances, in which every pause is the longest, and which counts the campaigns.
type electionWorld struct {
	answeringWorld
	due       []timer
	campaigns int
}

type timer struct {
	at time.Time
	f  func()
}

func (w *electionWorld) After(d time.Duration, f func()) {
	w.due = append(w.due, timer{w.now.Add(d), f})
}
func (w *electionWorld) Chance(d time.Duration) time.Duration { return d }
func (w *electionWorld) Last(func([]byte, uint64, error))     { w.campaigns++ }

func (w *electionWorld) advance(d time.Duration) {
	end := w.now.Add(d)
	for turn := 0; ; turn = testloop.Next(turn) {
		slices.SortStableFunc(w.due, func(a, b timer) int { return a.at.Compare(b.at) })
		if len(w.due) == 0 || w.due[0].at.After(end) {
			w.now = end
			return
		}
		next := w.due[0]
		w.due, w.now = w.due[1:], next.at
		next.f()
	}
}

// reply has the member ask the leader, and gives it an answer.
func (w *electionWorld) reply(m *Member, a *Answer, err error) {
	m.ask(Request{Beat: &queue.Beat{}}, func(*Answer) {}, nil)
	w.answers[len(w.answers)-1](a, err)
}

func TestACampaignFromAnOutageDoesNotDelayTheNextOne(t *testing.T) {
	for name, news := range map[string]func(*electionWorld, *Member){
		"another agent leads":    func(w *electionWorld, m *Member) { w.reply(m, &Answer{Term: 2, Leader: "new"}, nil) },
		"the leader is back":     func(w *electionWorld, m *Member) { w.reply(m, &Answer{Term: 1, Leader: "old"}, nil) },
		"the connection is back": func(_ *electionWorld, m *Member) { m.Reconnected() },
		"a hold is lifted":       func(_ *electionWorld, m *Member) { m.Hold("cause", "why"); m.Hold("cause", "") },
	} {
		t.Run(name, func(t *testing.T) {
			w := &electionWorld{now: time.Unix(1e9, 0)}
			m := NewMember(Options{World: w, Boot: "b"})
			w.due = nil // no beats
			m.learnTerm(1)
			m.election.tries = maxBackoffDoublings
			w.reply(m, nil, ErrNobody)
			w.reply(m, nil, ErrNobody)
			w.advance(m.o.Beat)
			if w.campaigns != 0 {
				t.Fatal("a member whose terms have failed campaigns without a pause")
			}

			news(w, m)
			w.reply(m, nil, ErrNobody)
			w.advance(m.o.Beat / 10)
			if w.campaigns != 1 {
				t.Fatalf("%d campaigns when the leader is gone again, want 1", w.campaigns)
			}
			w.advance(2 * time.Minute)
			if w.campaigns != 1 {
				t.Errorf("%d campaigns: the one from the outage is not void", w.campaigns)
			}
		})
	}
}

// The backoff between an agent's terms ends when another leader answers it. So a deposed leader must ask its successor
// at once, even if it has nothing else to ask.
func TestADeposedLeaderFollowsASuccessorThatStopsAtOnce(t *testing.T) {
	for name, depose := range map[string]func(s fixture, old, next *simAgent){
		"the successor tells it": func(s fixture, _, next *simAgent) {
			next.member.campaign(next.Now())
		},
		"its write is refused": func(s fixture, old, next *simAgent) {
			s.store(1, "p0.k1")
			old.cut[core][in] = s.now + time.Hour
			next.member.campaign(next.Now())
			s.until("the other agent leads", next.member.Leads)
			s.run(10 * ms)
			old.cut[core][in] = 0
			old.member.Take(Take{Max: 1}, func(TakeResult) {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, 2)
			old, next := s.agents[0], s.agents[1]
			depose(s, old, next)
			s.until("the first leader is deposed", func() bool { return next.member.Leads() && old.member.lead == nil })
			s.run(10 * ms)
			next.close(time.Hour)
			s.until("the successor has ended", func() bool { return next.dead })
			old.member.Take(Take{Max: 1}, func(TakeResult) {})
			if took := s.until("the first agent leads again", old.member.Leads); took > 250*ms {
				t.Errorf("the takeover took %v", took)
			}
		})
	}
}
