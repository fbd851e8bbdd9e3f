package leader

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// recordingWorld is a world that keeps what the leader is asked.
type recordingWorld struct {
	stubWorld
	requests []*Request
}

// Ask implements World.
func (w *recordingWorld) Ask(r *Request, _ func(*Answer, error), _ func()) {
	w.requests = append(w.requests, r)
}

// Chance implements World.
func (w *recordingWorld) Chance(time.Duration) time.Duration { return 0 }

// The beat of an agent whose apps have very many messages fits into one of NATS, and the leader takes none of the others for lost.
func TestBeatsAreBounded(t *testing.T) {
	const all = 50_000
	w, state := &recordingWorld{}, journal.NewState()
	m := NewMember(Options{World: w, Boot: "b"})
	m.lastTakeNo = 1
	for seq := uint64(1); seq <= all; seq++ {
		m.held.Adopt(seq, journal.Delivery{Boot: "b", Take: 1}, 1, nil)
		state.Out[seq] = journal.Running{Line: "p0.a", Boot: "b", Take: 1, Attempt: 1}
	}
	m.tick()
	beat := w.requests[0].Beat
	if text, _ := json.Marshal(beat); len(text) > 1<<19 {
		t.Errorf("it has %d bytes", len(text))
	}
	q := queue.New(config.Queue{Levels: 1}, state, w.Now(), nil)
	if revoked := q.Beat(w.Now(), beat); len(revoked) > 0 || len(q.State().Out) != all {
		t.Errorf("%d are revoked, and %d of %d are out", len(revoked), len(q.State().Out), all)
	}
}

func TestClosingEndsThoughTheOwnTermIsNotReady(t *testing.T) {
	s := newFixture(t, 1)
	s.store(1, "p0.k1")
	a := s.agents[0]
	held := s.hold(a, 1, queue.Ack)
	a.member.lead.phase = recovering
	a.member.Settle(held, func([]queue.Status) { t.Error("a leader that is not ready has answered") })
	closed := false
	a.member.Close(func() { closed = true })
	s.until("it is closed", func() bool { return closed })
}

// answeringWorld is a world whose answers and timers the test gives.
type answeringWorld struct {
	recordingWorld
	now     time.Time
	answers []func(*Answer, error)
	timers  map[time.Duration]func()
}

func (w *answeringWorld) Now() time.Time                  { return w.now }
func (w *answeringWorld) After(d time.Duration, f func()) { w.timers[d] = f }
func (w *answeringWorld) Soon(func())                     {}

func (w *answeringWorld) Ask(_ *Request, done func(*Answer, error), _ func()) {
	w.answers, w.now = append(w.answers, done), w.now.Add(time.Millisecond)
}

// A cancel waits for the journal, so the answer to a later beat can bring the news of its leader first.
func TestTheNewsOfALeaderDoesNotDropItsAnswerToAnOperator(t *testing.T) {
	for _, answered := range []bool{true, false} {
		w := &answeringWorld{now: time.Unix(1e9, 0), timers: map[time.Duration]func(){}}
		m := NewMember(Options{World: w, Boot: "b", Watch: true})
		m.learnTerm(1)
		m.support = supported
		var got []*Answer
		m.Do(Do{Purge: &Purge{}}, func(a *Answer) { got = append(got, a) })
		m.ask(Request{Beat: &queue.Beat{}}, func(*Answer) {}, nil)
		w.answers[1](&Answer{Term: 2, Leader: "new"}, nil)
		if answered {
			w.answers[0](&Answer{Term: 2, Leader: "new", Removed: 7}, nil)
		}
		if grace := w.timers[m.o.Beat/4]; grace != nil {
			grace()
		}
		if len(got) != 1 || (got[0] != nil) != answered {
			t.Errorf("answered: %v; the operator got %v", answered, got)
		}
	}
}
