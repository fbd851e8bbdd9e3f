package delivery

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// fakeBroker is Leaders whose outcomes a test decides. By default it finishes and gives back everything at once.
type fakeBroker struct {
	mu        sync.Mutex
	manual    bool // outcomes wait for finish and pendingReturn
	outcome   func(*broker.Message) api.Status
	fail      func(*broker.Message) api.Status // of a Return
	adoption  api.Status                       // of an Adopt; "" is StatusOK
	log       []string                         // what was asked for, by the reference of the delivery
	finishes  []func(...api.Status)
	finishing []*broker.Message
	returns   []returned
	pending   []func(api.Status)
}

type returned struct {
	m   *broker.Message
	how queue.Settlement
	at  time.Time
}

func (f *fakeBroker) Finish(list []*broker.Message, _ []queue.Settlement, done func([]api.Status)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	answers := make([]api.Status, len(list))
	for i, m := range list {
		f.finishing = append(f.finishing, m)
		f.noteLocked(m, "ack")
		answers[i] = api.StatusOK
		if f.outcome != nil {
			answers[i] = f.outcome(m)
		}
	}
	if !f.manual {
		go done(answers)
		return
	}
	f.finishes = append(f.finishes, func(outcomes ...api.Status) {
		copy(answers, outcomes)
		done(answers)
	})
}

func (f *fakeBroker) Return(m *broker.Message, how queue.Settlement, done func(api.Status)) {
	f.mu.Lock()
	f.noteLocked(m, string(how.Result), how.Delay.String(), how.Reason)
	f.returns = append(f.returns, returned{m, how, time.Now()})
	if f.manual {
		f.pending = append(f.pending, done)
		f.mu.Unlock()
		return
	}
	st := api.StatusOK
	if f.fail != nil {
		st = f.fail(m)
	}
	f.mu.Unlock()
	go done(st)
}

func (f *fakeBroker) Adopt(m *broker.Message, _ string, _ bool, done func(api.Status, Owner, time.Duration)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteLocked(m, "adopt")
	go done(cmp.Or(f.adoption, api.StatusOK), &fakeOwner{}, 0)
}

func (*fakeBroker) JoinWorker(*broker.Message, *inflight.Worker) {}
func (*fakeBroker) WakeCapsules(string)                          {}

func (f *fakeBroker) noteLocked(m *broker.Message, words ...string) {
	f.log = append(f.log, strings.TrimSpace(string(m.AppendReference([]byte(m.Boot)))+" "+strings.Join(words, " ")))
}

// asked returns what was asked for since the last call.
func (f *fakeBroker) asked() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	log := f.log
	f.log = nil
	return log
}

func (f *fakeBroker) gaveBack() []returned {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]returned(nil), f.returns...)
}

// finish completes the oldest Finish that waits, with these outcomes. Messages beyond them end as ok.
func (f *fakeBroker) finish(outcomes ...api.Status) bool {
	f.mu.Lock()
	if len(f.finishes) == 0 {
		f.mu.Unlock()
		return false
	}
	done := f.finishes[0]
	f.finishes = f.finishes[1:]
	f.mu.Unlock()
	done(outcomes...)
	return true
}

// pendingReturn completes the oldest Return that waits.
func (f *fakeBroker) giveBack(st api.Status) bool {
	f.mu.Lock()
	if len(f.pending) == 0 {
		f.mu.Unlock()
		return false
	}
	done := f.pending[0]
	f.pending = f.pending[1:]
	f.mu.Unlock()
	done(st)
	return true
}

// fakeOwner notes what it was told.
type fakeOwner struct {
	mu       sync.Mutex
	released int
	endings  []queue.Result
}

func (*fakeOwner) Concurrency() int                                    { return 1 }
func (*fakeOwner) Limited() bool                                       { return false }
func (*fakeOwner) InvitesOverlap() bool                                { return false }
func (*fakeOwner) Prefetch(int) api.Prefetch                           { return "" }
func (*fakeOwner) Name() string                                        { return "" }
func (*fakeOwner) Failed(*broker.Message, queue.Result, time.Duration) {}

func (o *fakeOwner) Released(_ string, n int, how queue.Result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.released += n
	o.endings = append(o.endings, how)
}

func (o *fakeOwner) slots() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.released
}

func messages(queue string, first uint64, n int) []*broker.Message {
	msgs := make([]*broker.Message, n)
	for i := range msgs {
		msgs[i] = &broker.Message{Queue: queue, Seq: first + uint64(i), Attempt: 1}
	}
	return msgs
}

func deliver(t testing.TB, b *Book, o Owner, msgs []*broker.Message, lease time.Duration, s *Session) []Delivery {
	t.Helper()
	ds, err := b.Hand(o, msgs, lease, s)
	if err != nil {
		t.Fatalf("Hand: %v", err)
	}
	return ds
}

// settle carries out settlements written as "ack", "nack", "nack 5s", "reject", "extend" or "extend 5s" of one token.
func settle(b *Book, token string, words ...string) api.Status {
	s := api.Settlement{Token: token, Result: api.Result(words[0])}
	if len(words) > 1 && s.Result == api.Nack {
		s.Delay = words[1]
	} else if len(words) > 1 {
		s.Lease = words[1]
	}
	return settleAll(b, []api.Settlement{s})[0].Status
}

func settleAll(b *Book, list []api.Settlement) []api.SettleResult {
	all, err := Read(list)
	if err != nil {
		panic(err)
	}
	return b.Settle(context.Background(), all)
}

func wantStatus(t *testing.T, what string, got, want api.Status) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %s, want %s", what, got, want)
	}
}

func waitIdle(t testing.TB, b *Book) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := b.WaitIdle(ctx); err != nil {
		t.Fatal(err)
	}
}

func wantAscending(t *testing.T, rs []returned) {
	t.Helper()
	for i := 1; i < len(rs); i++ {
		if rs[i].m.Seq <= rs[i-1].m.Seq {
			t.Fatalf("%d was given back after %d", rs[i].m.Seq, rs[i-1].m.Seq)
		}
	}
}

func describe(rs []returned) string {
	s := ""
	for _, r := range rs {
		s += fmt.Sprintf("%d(%s) ", r.m.Seq, r.how.Result)
	}
	return s
}

func (f *fakeBroker) Progress(m *broker.Message, progress api.JSON) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteLocked(m, "progress", string(progress))
}
