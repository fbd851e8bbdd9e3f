package broker

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// threeAttempts is a queue that gives up after three attempts.
func threeAttempts(q *config.Queue) {
	q.Retry = config.Retry{MaxAttempts: 3, Backoff: []time.Duration{time.Millisecond}}
	q.DeadLetters = config.DeadLetters{Enabled: true, MaxAge: 720 * time.Hour}
}

// newDeadRig is newRig for a queue that gives up.
func newDeadRig(t *testing.T, change func(*config.Queue)) *rig {
	t.Helper()
	return newRig(t, func(q *config.Queue) {
		threeAttempts(q)
		if change != nil {
			change(q)
		}
	})
}

// dead lists the dead letters.
func (r *rig) dead() []api.DeadLetter {
	r.t.Helper()
	list, err := r.firstDead(1000)
	if err != nil {
		r.t.Fatal(err)
	}
	return list
}

// deadLetterOf waits for the dead letter of a message.
func (r *rig) deadLetterOf(seq uint64) (d *deadletters.Letter) {
	r.t.Helper()
	until(r.t, fmt.Sprintf("message %d is a dead letter", seq), func() bool {
		var err error
		if d, err = r.Dead.Get(testContext(r.t), r.q.Name, seq); err != nil && !errors.Is(err, deadletters.ErrNotFound) {
			r.t.Fatal(err)
		}
		return err == nil
	})
	return d
}

// Everything that a message had is kept, byte for byte, and told.
func TestADeadLetterIsTheWholeMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		payload := bytes.Repeat([]byte("\x00\xff\r\n{}"), 3000)
		headers := map[string]string{"x-region": "eu ü", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "tracestate": "a=b"}
		before := time.Now().Add(-time.Second)
		receipt, err := r.Publish(testContext(t), r.q, Publication{
			Level: 2, Key: "ac.me *>", Weight: 2500, ID: "order-17", ContentType: "application/json", Headers: headers, Data: payload,
		})
		if err != nil {
			t.Fatal(err)
		}
		reason := "boom\r\nNats-Msg-Id: x\x00 ü " + strings.Repeat("x", 5000)
		var m *Message
		for range 3 {
			m = r.take(1)[0]
			r.settle(m, queue.Nack, reason)
		}
		d := r.deadLetterOf(receipt.Seq)
		r.awaitFinished()
		if d.Queue != "orders" || d.Seq != receipt.Seq || d.Priority != 2 || d.Unprioritised || d.Key != "ac.me *>" || d.Weight != 2.5 ||
			d.ID != "order-17" || d.ContentType != "application/json" || d.Reason != queue.MaxAttempts || d.Attempts != 3 || d.Agent != "test" {
			t.Errorf("%+v", d)
		}
		if d.LastError != reason[:4096] {
			t.Errorf("the error is %q", d.LastError)
		}
		if !maps.Equal(d.Headers, headers) || !bytes.Equal(d.Payload(), payload) || d.Size != int64(len(payload)) {
			t.Errorf("headers %v, %d bytes", d.Headers, len(d.Payload()))
		}
		if !d.EnqueuedAt.Equal(m.EnqueuedAt) || d.DiedAt.Before(before) || d.DiedAt.Before(d.EnqueuedAt) {
			t.Errorf("enqueued at %v, died at %v", d.EnqueuedAt, d.DiedAt)
		}
		list := r.dead()
		if len(list) != 1 || list[0].Payload() != nil || list[0].Size != int64(len(payload)) || list[0].LastError != d.LastError || !maps.Equal(list[0].Headers, headers) {
			t.Errorf("listed as %+v", list)
		}
		if n, err := r.Dead.Count(testContext(t), "orders"); n != 1 || err != nil {
			t.Errorf("counted %d, %v", n, err)
		}
		if n := r.counters.Dead.Load("orders", "max_attempts"); n != 1 {
			t.Errorf("counted %d", n)
		}
		// The check of rights harms no dead letter.
		if problems := r.CheckAccess(testContext(t), []config.Queue{r.q}); len(problems) != 0 {
			t.Errorf("%q", problems)
		}
		if n := len(r.dead()); n != 1 {
			t.Errorf("%d dead letters after the check", n)
		}
	})
}

// Where no dead letters are kept, what is given up is dropped, and counted by its reason.
func TestDropped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, func(q *config.Queue) { q.DeadLetters.Enabled = false })
		if _, err := r.wire.JS.Stream(testContext(t), "FL_DEAD_orders"); err == nil {
			t.Error("a stream was made for what is not kept")
		}
		r.publish(0, "a", "rejected")
		r.settle(r.take(1)[0], queue.Reject, "")
		r.publish(0, "a", "failed")
		for range 3 {
			r.settle(r.take(1)[0], queue.Nack, "")
		}
		r.awaitFinished()
		if r.counters.Dropped.Load("orders", "max_attempts") != 1 || r.counters.Dropped.Load("orders", "rejected") != 1 ||
			r.counters.Dead.Load("orders", "max_attempts")+r.counters.Dead.Load("orders", "rejected") != 0 {
			t.Error("not counted by reason")
		}
		if n, err := r.Dead.Count(testContext(t), "orders"); n != 0 || err != nil {
			t.Errorf("%d dead letters, %v", n, err)
		}
	})
}

// What a full ring evicts is kept where the definition says so.
func TestARingKeepsWhatItEvicts(t *testing.T) {
	for _, keep := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint(keep), func(t *testing.T) {
			r := newDeadRig(t, func(q *config.Queue) {
				q.Limits = config.Limits{MaxMessages: 2, Overflow: config.OverflowRing}
				q.DeadLetters.Evicted = keep
			})
			oldest := r.publish(2, "a", "oldest")
			r.publish(2, "a", "newer")
			r.publish(0, "b", "new")
			if got := payloads(r.take(2)); got != "new newer " {
				t.Errorf("left are %s", got)
			}
			if !keep {
				if n := len(r.dead()); n != 0 {
					t.Errorf("%d dead letters", n)
				}
				return
			}
			if d := r.deadLetterOf(oldest.Seq); d.Reason != journal.Evicted || d.Attempts != 0 || d.Priority != 2 || d.Key != "a" || string(d.Payload()) != "oldest" {
				t.Errorf("%+v", d)
			}
			if n := r.counters.Dead.Load("orders", "evicted"); n != 1 {
				t.Errorf("counted %d", n)
			}
		})
	}
}

// A message becomes a dead letter however little room it leaves for the record.
func TestABigMessageDies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// A server that takes less than others, so that the largest message is handled at once on a slow machine too.
		r := newExternalServer(t, func(o *server.Options) { o.MaxPayload = 128 << 10 }).rig(threeAttempts)
		room := int(r.MaxPayload())
		for _, spare := range []int{700, 300, 20} { // what the server's limit leaves beside the payload
			seq := r.publishRaw("p0.a", strings.Repeat("x", room-spare))
			r.settle(r.take(1)[0], queue.Reject, strings.Repeat("e", 1000))
			if d := r.deadLetterOf(seq); d.Size != int64(room-spare) {
				t.Errorf("with %d to spare: %d bytes", spare, d.Size)
			}
			r.awaitFinished()
		}
	})
}

// What a raw publisher writes cannot pass for a record, nor get into the server's controls.
func TestHostileHeadersOfADeadMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		seq := r.publishRaw("p0.a", "x", "fairlead-dead", `{"reason":"forged"}`, "Fairlead-Dead", `{"reason":"forged"}`, "Nats-TTL", "3600s", "Fairlead-Weight", "abc", "X-Up", "1")
		r.settle(r.take(1)[0], queue.Reject, "")
		d := r.deadLetterOf(seq)
		if d.Reason != queue.Rejected || d.Headers["x-up"] != "1" {
			t.Errorf("%+v", d)
		}
		if s, err := r.wire.Read(testContext(t), "FL_DEAD_orders", wire.Look{Seq: d.Position}); err != nil || s.Header.Get("Nats-TTL") != "" || len(s.Header["Fairlead-Dead"]) != 1 {
			t.Errorf("stored with %v, %v", s, err)
		}
		// And what somebody stores among the dead letters is passed over.
		for _, subject := range []string{"fl.dead.orders.x", "fl.dead.orders.p0.a.b.c", "fl.dead.orders.p0.a.1", "fl.dead.orders.p0.=ZZ.2"} {
			if _, err := r.wire.JS.PublishMsg(testContext(t), &nats.Msg{Subject: subject, Data: []byte("junk")}); err != nil {
				t.Fatal(err)
			}
		}
		if list := r.dead(); len(list) != 1 || list[0].Seq != seq {
			t.Errorf("%d listed", len(list))
		}
		if _, err := r.Dead.Get(testContext(t), "orders", 1); !errors.Is(err, deadletters.ErrNotFound) {
			t.Error(err)
		}
		if d, err := r.nextDead(0); err != nil || d.Seq != seq {
			t.Error(d, err)
		}
	})
}

// The age of dead letters is what the definition says, live.
func TestDeadLettersAge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, func(q *config.Queue) { q.DeadLetters.MaxAge = time.Hour })
		for _, age := range []time.Duration{time.Hour, 0, time.Millisecond, 48 * time.Hour} {
			q := r.q
			q.DeadLetters.MaxAge = age
			r.define(q)
			stream, err := r.wire.JS.Stream(testContext(t), "FL_DEAD_orders")
			if err != nil {
				t.Fatal(err)
			}
			want := age
			if age == time.Millisecond {
				want = 100 * time.Millisecond // JetStream's least
			}
			if got := stream.CachedInfo().Config.MaxAge; got != want {
				t.Errorf("max_age %v: %v", age, got)
			}
		}
	})
}

// However often the leader stores a dead letter, because it did not hear that it is stored or because another one leads, there is
// one: JetStream refuses a second one also when it has forgotten the first one's id.
func TestADeadLetterIsStoredOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		r.publish(0, "a", "x")
		taken, no := r.seat().take(t, 1)
		m := r.Taken(r.q.Name, &taken[0], no, time.Now(), nil)
		given := journal.Returned{Final: queue.Rejected, Attempt: 1}
		for range 2 {
			stored := make(chan error, 1)
			r.Dead.Store(r.q, taken[0].Message, given, false, func(err error) { stored <- err })
			if err := wait(t, stored, "the dead letter"); err != nil {
				t.Fatal(err)
			}
		}
		r.settle(m, queue.Reject, "") // the move is completed
		r.awaitFinished()
		if n := len(r.dead()); n != 1 {
			t.Errorf("%d dead letters", n)
		}
	})
}

// An outage at any time loses no dead letter, and doubles none.
func TestMessagesDieThroughAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t)
		r := s.rig(threeAttempts)
		const n = 100
		r.backlog(n, "p0.a")
		answers := make(chan queue.Status, n)
		for i, m := range r.take(n) {
			x := queue.Settlement{Seq: m.Seq, Boot: m.Boot, Take: m.Take, Result: queue.Reject, Reason: "boom"}
			r.seat().Post(func(m *leader.Member) { m.Settle([]queue.Settlement{x}, func(st []queue.Status) { answers <- st[0] }) })
			if i == n/2 {
				s.stop()
			}
		}
		s.start()
		r.reconnected()
		for range n {
			if st := wait(t, answers, "the answer to a settlement"); st != queue.OK && st != queue.AlreadySettled {
				t.Errorf("settled: %s", st)
			}
		}
		r.awaitFinished()
		if got := len(r.dead()); got != n {
			t.Errorf("%d dead letters of %d", got, n)
		}
	})
}

// The journal has a reject before its dead letter is written, so a connection that breaks in between does not change the answer.
func TestTheConnectionBreaksUnderADeadLetter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t)
		r := s.rig(threeAttempts)
		seq := r.publish(0, "a", "x").Seq
		m := r.take(1)[0]
		// A plain subscriber takes the stream's place, so that the write is neither confirmed nor refused.
		written := make(chan struct{})
		heard := sync.OnceFunc(func() { close(written) })
		silent, err := r.wire.NC.Listen(r.names.DeadPrefix(r.q.Name)+">", func(*nats.Msg) { heard() })
		if err != nil {
			t.Fatal(err)
		}
		if err := r.wire.JS.DeleteStream(testContext(t), "FL_DEAD_orders"); err != nil {
			t.Fatal(err)
		}
		answer := make(chan queue.Status, 1)
		x := queue.Settlement{Seq: m.Seq, Boot: m.Boot, Take: m.Take, Result: queue.Reject, Reason: "boom"}
		r.seat().Post(func(m *leader.Member) { m.Settle([]queue.Settlement{x}, func(st []queue.Status) { answer <- st[0] }) })
		wait(t, written, "the write of the dead letter")
		s.stop()
		if st := wait(t, answer, "the answer to the reject"); st != queue.OK {
			t.Errorf("settled: %s", st)
		}

		s.start()
		r.reconnected()
		if err := silent.Unsubscribe(); err != nil {
			t.Fatal(err)
		}
		r.define(r.q)
		if d := r.deadLetterOf(seq); d.Reason != queue.Rejected || d.LastError != "boom" {
			t.Errorf("%+v", d)
		}
		r.awaitFinished()
	})
}

// Without a place for dead letters the message is not lost, and not handed out: it is moved once there is a place.
func TestNoPlaceForDeadLetters(t *testing.T) {
	for name, how := range map[string]struct{ shut, open func(*rig) error }{
		"the stream is missing": {
			func(r *rig) error { return r.wire.JS.DeleteStream(testContext(r.t), "FL_DEAD_orders") },
			func(r *rig) error { return r.Streams.Ensure(testContext(r.t), r.q) },
		},
		"the stream is full": {
			func(r *rig) error { return r.limitDead(1) },
			func(r *rig) error { return r.limitDead(-1) },
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newDeadRig(t, nil)
			first := r.publish(0, "b", "first")
			r.settle(r.take(1)[0], queue.Reject, "")
			r.deadLetterOf(first.Seq)
			if err := how.shut(r); err != nil {
				t.Fatal(err)
			}
			seq := r.publish(0, "a", "x").Seq
			r.settleExpecting(queue.Unavailable, r.take(1)[0], queue.Reject, "boom")
			until(t, "it is noticed", func() bool { return r.counters.DeadFailed.Load() > 0 })
			r.publish(2, "a", "next")
			if got := payloads(r.take(1)); got != "next " {
				t.Errorf("handed out %s", got)
			}
			if err := how.open(r); err != nil {
				t.Fatal(err)
			}
			if d := r.deadLetterOf(seq); d.Reason != queue.Rejected || d.LastError != "boom" || d.Attempts != 1 {
				t.Errorf("%+v", d)
			}
		})
	}
}

// limitDead sets a limit as an operator would.
func (r *rig) limitDead(messages int64) error {
	stream, err := r.wire.JS.Stream(testContext(r.t), "FL_DEAD_orders")
	if err != nil {
		return err
	}
	cfg := stream.CachedInfo().Config
	cfg.MaxMsgs = messages
	if _, err = r.wire.JS.UpdateStream(testContext(r.t), cfg); err != nil {
		return err
	}
	// A definition that comes into force leaves it alone.
	if err = r.Streams.Ensure(testContext(r.t), r.q); err != nil {
		return err
	}
	if stream, err = r.wire.JS.Stream(testContext(r.t), "FL_DEAD_orders"); err == nil && stream.CachedInfo().Config.MaxMsgs != messages {
		err = errors.New("the operator's limit is gone")
	}
	return err
}
