package leader

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// steppedWorld is an answeringWorld that keeps its callbacks until the test runs them.
type steppedWorld struct {
	answeringWorld
	soon, retries []func()
}

func (w *steppedWorld) Soon(f func()) { w.soon = append(w.soon, f) }

func (w *steppedWorld) After(d time.Duration, f func()) {
	if d < time.Second {
		w.retries = append(w.retries, f)
	}
}

func TestOneAdoptionLooksForALeaderAndTheOthersFollowInBatches(t *testing.T) {
	w := &steppedWorld{now: time.Unix(1e9, 0)}
	m := NewMember(Options{World: w, Boot: "b", Watch: true})
	w.retries = nil // the first heartbeat
	const jobs = 2*MaxSettle + 1
	adopted := 0
	for seq := range uint64(jobs) {
		m.Adopt(seq+1, journal.Delivery{Boot: "a", Take: 1}, func(queue.Status) { adopted++ })
	}
	// answerAll answers the open requests, and returns how many there were.
	answerAll := func(a *Answer, err error) int {
		open := w.answers
		w.answers = nil
		for _, answer := range open {
			answer(a, err)
		}
		due := append(w.soon, w.retries...)
		w.soon, w.retries = nil, nil
		for _, f := range due {
			f()
		}
		return len(open)
	}
	ok := &Answer{Statuses: []queue.Status{queue.OK}}
	expect.Equal(t, "the requests without a leader", answerAll(nil, ErrNobody), 1)
	expect.Equal(t, "the requests to a candidate", answerAll(&Answer{State: Wait}, nil), 1)
	expect.Equal(t, "the first requests to the leader", answerAll(ok, nil), 1)
	expect.Equal(t, "the requests that meet its end", answerAll(nil, ErrNobody), MaxSettle)
	expect.Equal(t, "the first requests to the next one", answerAll(ok, nil), 1)
	expect.Equal(t, "the first batch", answerAll(ok, nil), MaxSettle)
	expect.Equal(t, "the second batch", answerAll(ok, nil), MaxSettle-1)
	expect.Equal(t, "the adopted jobs", adopted, jobs)
	expect.Equal(t, "the open requests", len(m.openTakes), 0)
}

func TestAClosingMemberSendsEveryRequestToLeaveAJob(t *testing.T) {
	w := &steppedWorld{now: time.Unix(1e9, 0)}
	m := NewMember(Options{World: w, Boot: "b", Watch: true})
	for seq := range uint64(10) {
		m.Transfer(Adopt{Seq: seq + 1, Leave: seq < 7}, func(queue.Status, *inflight.Job, *inflight.Attempt) {})
	}
	m.Close(func() {})
	expect.Equal(t, "the requests", len(w.answers), 7)
}
