package world

import (
	"errors"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

// A replica that is behind does not decide that there is no message, also when the queue's definition knows of no replicas.
func TestAReplicaIsNotBelieved(t *testing.T) {
	nc := natstest.StartCoreServer(t, 0)
	says := func(subject, answer string, h nats.Header) {
		_, err := nc.Subscribe("$JS.API."+subject+".FL_Q_q", func(m *nats.Msg) { _ = m.RespondMsg(&nats.Msg{Data: []byte(answer), Header: h}) })
		if err != nil {
			t.Fatal(err)
		}
	}
	says("DIRECT.GET", "", nats.Header{"Status": {"404"}})
	says("STREAM.MSG.GET", `{"message":{"subject":"fl.q.q.p0.a","seq":7,"time":"2026-12-24T00:00:00Z"}}`, nil)
	says("STREAM.INFO", `{"config":{"num_replicas":3},"state":{"last_seq":7}}`, nil)
	line, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
	if err != nil {
		t.Fatal(err)
	}
	defer line.Close()
	l := loop.New()
	w, err := New(Parts{Wire: line, Names: names.New("fl", "b")}, "q", func() config.Queue { return config.Queue{Storage: config.Storage{Replicas: 1}} }, l)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	defer l.Close()
	got := make(chan int, 1)
	l.Post(func() {
		w.Look(func(leader.Ends, error) {
			w.Read(queue.Read{From: 7, Max: 1}, func(messages []*queue.Message, complete bool, _ error) {
				if complete {
					t.Error("the replica was believed")
				}
				got <- len(messages)
			})
		})
	})
	if n := <-got; n != 1 {
		t.Errorf("%d messages were read", n)
	}
}

func TestNothingIsRemovedWhileItCannotBeRead(t *testing.T) {
	for name, c := range map[string]struct {
		op       journal.Op
		removals int64
	}{
		"a purge":         {journal.Op{Seq: 10}, 1},
		"single messages": {journal.Op{Seqs: []uint64{9, 7}}, 2},
		"both":            {journal.Op{Seq: 8, Seqs: []uint64{9}}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			nc, store := natstest.StartFaultyStore(t, "FL_Q_q")
			line, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
			if err != nil {
				t.Fatal(err)
			}
			defer line.Close()
			w := &World{Wire: line, Names: names.New("fl", "b"), name: "q"}
			for _, seq := range []uint64{7, 9} {
				store.Unreadable.Store(seq)
				if err := w.remove(c.op); !errors.Is(err, wire.ErrUnreadable) || store.Removals.Load() != 0 {
					t.Fatalf("while message %d cannot be read: %d removals, %v", seq, store.Removals.Load(), err)
				}
			}
			store.Unreadable.Store(0)
			if err := w.remove(c.op); err != nil || store.Removals.Load() != c.removals {
				t.Errorf("afterwards: %d removals, want %d; %v", store.Removals.Load(), c.removals, err)
			}
		})
	}
}
