package delivery

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
)

// recordingObserver is an Observer that writes down what it hears.
type recordingObserver struct {
	mu     sync.Mutex
	handed int
	ended  []string
}

func (n *recordingObserver) Handed(ds []Delivery) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.handed += len(ds)
}

func (n *recordingObserver) Ended(m *broker.Message, how Result, took Took) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended = append(n.ended, fmt.Sprintf("%d %v %v", m.Seq, how, took.Held))
	said := how == Acked || how == AlreadyFinished || how == Nacked || how == Rejected
	maybe := how == Revoked // said, and without effect
	if !maybe && said != (took.Settling > 0) {
		n.ended = append(n.ended, fmt.Sprintf("settled within %v", took.Settling))
	}
}

// Each way in which a delivery ends is told once, with how long it took; what was never handed out is not.
func TestTheObserverHearsOfEveryEnd(t *testing.T) {
	old := &fakeLease{fence: 5}
	for name, test := range map[string]struct {
		broker *fakeBroker
		do     func(b *Book, s *Session, d Delivery)
		want   string
	}{
		"ack":              {do: func(b *Book, _ *Session, d Delivery) { settle(b, d.Token, "ack"); settle(b, d.Token, "ack") }, want: "1 ack 1s"},
		"nack":             {do: func(b *Book, _ *Session, d Delivery) { settle(b, d.Token, "nack") }, want: "1 nack 1s"},
		"reject":           {do: func(b *Book, _ *Session, d Delivery) { settle(b, d.Token, "reject") }, want: "1 reject 1s"},
		"extend, then ack": {do: func(b *Book, _ *Session, d Delivery) { settle(b, d.Token, "extend"); settle(b, d.Token, "ack") }, want: "1 ack 1s"},
		"expired":          {do: func(*Book, *Session, Delivery) { time.Sleep(time.Minute) }, want: "1 expired 1m0s"},
		"session lost":     {do: func(b *Book, s *Session, _ Delivery) { b.End(s) }, want: "1 session_lost 1s"},
		"unwritten":        {do: func(b *Book, _ *Session, d Delivery) { b.Unwritten([]Delivery{d}) }, want: "1 unwritten 1s"},
		"drained":          {do: func(b *Book, _ *Session, _ Delivery) { b.ReturnAll() }, want: "1 drained 1s"},
		"revoked":          {do: func(b *Book, _ *Session, _ Delivery) { old.over.Store(true); b.Revoke(); old.over.Store(false) }, want: "1 revoked 1s"},
		"finished by somebody else": {
			broker: &fakeBroker{outcome: func(*broker.Message) api.Status { return api.StatusAlreadySettled }},
			do:     func(b *Book, _ *Session, d Delivery) { settle(b, d.Token, "ack") }, want: "1 already_finished 1s",
		},
		"a nack after the lease of the queue": {
			broker: &fakeBroker{fail: func(*broker.Message) api.Status { return api.StatusLeaseLost }},
			do:     func(b *Book, _ *Session, d Delivery) { settle(b, d.Token, "nack") }, want: "1 revoked 1s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := cmp.Or(test.broker, &fakeBroker{})
				b, o, n := New(f), &fakeOwner{}, &recordingObserver{}
				defer b.Close()
				b.Observe(n)
				s := b.OpenSession("")
				ds := deliver(t, b, o, old.messages(1, 1), time.Minute, s)
				late := messages("q", 2, 1)
				late[0].Expires = time.Now()
				if got := deliver(t, b, o, late, time.Minute, s); len(got) > 0 {
					t.Errorf("handed out too late: %v", got)
				}
				b.Written(ds)
				time.Sleep(time.Second)
				test.do(b, s, ds[0])
				synctest.Wait()
				n.mu.Lock()
				defer n.mu.Unlock()
				if n.handed != 1 || !slices.Equal(n.ended, []string{test.want}) {
					t.Errorf("handed %d, ended %v; want 1, and %s", n.handed, n.ended, test.want)
				}
			})
		})
	}
}

// An observer may ask the book: no lock is held while it is called.
type reentrantObserver struct{ b *Book }

func (a reentrantObserver) Handed([]Delivery)                   { a.b.Stats() }
func (a reentrantObserver) Ended(*broker.Message, Result, Took) { a.b.Stats() }

func TestTheObserverMayAskTheBook(t *testing.T) {
	b := New(&fakeBroker{})
	defer b.Close()
	b.Observe(reentrantObserver{b})
	ds := deliver(t, b, &fakeOwner{}, messages("q", 1, 2), time.Minute, nil)
	wantStatus(t, "ack", settle(b, ds[0].Token, "ack"), api.StatusOK)
	wantStatus(t, "nack", settle(b, ds[1].Token, "nack", "0s"), api.StatusOK)
	waitIdle(t, b)
}
