package delivery

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// A session with a thousand in flight ends: all go back at once, in ascending order, each counted.
func TestEndOfASession(t *testing.T) {
	f := &fakeBroker{}
	b, o := New(f), &fakeOwner{}
	defer b.Close()
	s := b.OpenSession("")
	msgs := messages("q", 1, 1000)
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(msgs), func(i, j int) { msgs[i], msgs[j] = msgs[j], msgs[i] })
	var ds []Delivery
	for i := 0; i < 1000; i += 50 {
		ds = append(ds, deliver(t, b, o, msgs[i:i+50], time.Minute, s)...)
	}
	b.Written(ds)
	other := deliver(t, b, o, messages("q", 5000, 1), time.Minute, nil)
	b.End(s)
	b.End(s)
	for o.slots() < 1000 {
		time.Sleep(time.Millisecond)
	}
	r := f.gaveBack()
	if len(r) != 1000 {
		t.Fatalf("%d given back, want the session's 1000 only", len(r))
	}
	wantAscending(t, r)
	for _, x := range r {
		if x.how.Result != queue.Lost || x.how.Delay != 0 {
			t.Fatalf("%+v: want an attempt, available at once", x.how)
		}
	}
	wantStatus(t, "ack after the end", settle(b, ds[0].Token, "ack"), api.StatusExpired)
	wantStatus(t, "ack outside of the session", settle(b, other[0].Token, "ack"), api.StatusOK)
	if _, ok := b.Session(s.ID); ok {
		t.Error("an ended session is still found")
	}
	if s.Context.Err() == nil {
		t.Error("the session's context goes on")
	}
}

// What is handed out while the agent goes away, and is lost with its sockets, is no attempt.
func TestALossAfterTheEndIsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		s := b.OpenSession("")
		b.ReturnAll()
		b.Written(deliver(t, b, o, messages("q", 1, 1), time.Minute, s)) // was on its way
		b.End(s)
		waitIdle(t, b)
		if r := f.gaveBack(); len(r) != 1 || r[0].how.Result != queue.Unused {
			t.Errorf("given back: %+v, want one that is no attempt", r)
		}
	})
}

func TestWhatALossCounts(t *testing.T) {
	for _, c := range []struct {
		name    string
		written bool
		lose    func(*Book, *Session, []Delivery)
		counts  queue.Result
	}{
		{"session lost after the answer", true, func(b *Book, s *Session, _ []Delivery) { b.End(s) }, queue.Lost},
		{"session lost before the answer", false, func(b *Book, s *Session, _ []Delivery) { b.End(s) }, queue.Unused},
		{"session lost while the answer was written", false, func(b *Book, s *Session, d []Delivery) { b.End(s); b.Written(d) }, queue.Lost},
		{"session lost while the answer could not be written", false, func(b *Book, s *Session, d []Delivery) { b.End(s); b.Unwritten(d) }, queue.Unused},
		{"drained, and lost, while the answer was written", false, func(b *Book, s *Session, d []Delivery) { b.ReturnAll(); b.End(s); b.Written(d) }, queue.Unused},
		{"expired after the answer", true, func(*Book, *Session, []Delivery) { time.Sleep(time.Minute) }, queue.Lost},
		{"expired before the answer", false, func(*Book, *Session, []Delivery) { time.Sleep(time.Minute) }, queue.Unused},
		{"answer not written", false, func(b *Book, _ *Session, d []Delivery) { b.Unwritten(d) }, queue.Unused},
		{"drained after the answer", true, func(b *Book, _ *Session, _ []Delivery) { b.ReturnAll() }, queue.Lost},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeBroker{}
			b, o := New(f), &fakeOwner{}
			defer b.Close()
			s := b.OpenSession("")
			msgs := messages("q", 1, 3)
			msgs[0], msgs[2] = msgs[2], msgs[0]
			d := deliver(t, b, o, msgs, time.Minute, s)
			if c.written {
				b.Written(d)
			}
			c.lose(b, s, d)
			waitIdle(t, b)
			r := f.gaveBack()
			if len(r) != 3 || o.slots() != 3 {
				t.Fatalf("%s: %d given back, %d slots", c.name, len(r), o.slots())
			}
			wantAscending(t, r)
			for _, x := range r {
				if x.how.Result != c.counts {
					t.Errorf("%s: counts %v, want %v", c.name, x.how.Result, c.counts)
				}
			}
			wantStatus(t, c.name, settle(b, d[0].Token, "ack"), api.StatusExpired)
		})
	}
}

// A session that ends while an answer is being written waits for the outcome, for a second at most; what was written before
// goes back at once. Who settles what is in that answer has got it.
func TestASessionEndsWhileAnAnswerIsWritten(t *testing.T) {
	for name, goesOn := range map[string]func(*testing.T, *Book, []Delivery) queue.Result{
		"nobody ever says": func(_ *testing.T, _ *Book, _ []Delivery) queue.Result {
			time.Sleep(writeGrace)
			return queue.Unused
		},
		"its app says": func(t *testing.T, b *Book, late []Delivery) queue.Result {
			wantStatus(t, "ack", settle(b, late[0].Token, "ack"), api.StatusExpired)
			b.Written(late)
			return queue.Lost
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeBroker{}
				b, o := New(f), &fakeOwner{}
				defer b.Close()
				s := b.OpenSession("")
				late := deliver(t, b, o, messages("q", 1, 1), time.Minute, s)
				b.Written(deliver(t, b, o, messages("q", 2, 2), time.Minute, s))
				b.End(s)
				synctest.Wait()
				if r := f.gaveBack(); len(r) != 2 || r[0].m.Seq != 2 || r[1].m.Seq != 3 {
					t.Fatalf("given back at once: %s, want 2 and 3", describe(r))
				}
				counts := goesOn(t, b, late)
				synctest.Wait()
				r := f.gaveBack()
				if len(r) != 3 || r[2].m.Seq != 1 || r[2].how.Result != counts || o.slots() != 3 {
					t.Errorf("given back: %s with %d slots, want 1 too, counts %v", describe(r), o.slots(), counts)
				}
				if n := b.Stats().Live; n != 0 {
					t.Errorf("%d are still live", n)
				}
			})
		})
	}
}

func TestHandToAnEndedSession(t *testing.T) {
	f := &fakeBroker{}
	b, o := New(f), &fakeOwner{}
	s := b.OpenConnection()
	b.End(s)
	if _, err := b.Hand(o, messages("q", 1, 2), time.Minute, s); !errors.Is(err, ErrSessionEnded) {
		t.Fatalf("Hand: %v", err)
	}
	waitIdle(t, b)
	r := f.gaveBack()
	if len(r) != 2 || r[0].how.Result != queue.Unused || o.slots() != 2 {
		t.Errorf("given back %s, %d slots", describe(r), o.slots())
	}
	b.Close()
	b.Close()
	if _, err := b.Hand(o, messages("q", 3, 2), time.Minute, nil); !errors.Is(err, ErrClosed) {
		t.Errorf("Hand after Close: %v", err)
	}
	if o.slots() != 4 || b.InFlight() != 0 {
		t.Errorf("%d slots, %d in flight after Close", o.slots(), b.InFlight())
	}
	if s := b.OpenSession(""); s.Context.Err() == nil {
		t.Error("a closed book opens sessions")
	}
}

// A settlement is being carried out when the session ends, or the agent drains: it is completed.
func TestASettlementOutlivesItsSession(t *testing.T) {
	for _, word := range []string{"ack", "nack"} {
		for name, end := range map[string]func(*Book, *Session){"end": (*Book).End, "drain": func(b *Book, _ *Session) { b.ReturnAll() }} {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeBroker{manual: true}
				b, o := New(f), &fakeOwner{}
				defer b.Close()
				s := b.OpenSession("")
				d := deliver(t, b, o, messages("q", 1, 1), time.Hour, s)
				b.Written(d)
				var got api.Status
				go func() { got = settle(b, d[0].Token, word) }()
				synctest.Wait()
				asked := len(f.gaveBack())
				end(b, s)
				synctest.Wait()
				if len(f.gaveBack()) != asked {
					t.Fatalf("%s: given back under its %s", name, word)
				}
				_ = f.finish(api.StatusOK) || f.giveBack(api.StatusOK)
				synctest.Wait()
				wantStatus(t, word, got, api.StatusOK)
				wantStatus(t, "afterwards", settle(b, d[0].Token, "ack"), api.StatusAlreadySettled)
				if o.slots() != 1 || b.InFlight() != 0 {
					t.Errorf("%d slots, %d in flight", o.slots(), b.InFlight())
				}
			})
		}
	}
}

func TestEventsOfASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, o := New(&fakeBroker{}), &fakeOwner{}
		defer b.Close()
		s, silent := b.OpenSession(""), b.OpenConnection()
		if got, ok := b.Session(s.ID); !ok || got != s || len(s.ID) < 20 {
			t.Fatalf("session %q is not found", s.ID)
		}
		if _, ok := b.Session(""); ok {
			t.Error("a connection's session can be named")
		}
		d := deliver(t, b, o, messages("q", 1, 1), time.Second, s)
		deliver(t, b, o, messages("q", 2, 1), time.Second, silent)
		time.Sleep(time.Second)
		<-s.Signal
		got := b.Events(s)
		if len(got) != 1 || got[0] != (api.Event{Event: "revoked", Token: d[0].Token, Reason: "expired"}) {
			t.Errorf("events %+v", got)
		}
		if len(b.Events(s)) != 0 || len(b.Events(silent)) != 0 {
			t.Error("an event came twice, or to nobody")
		}
	})
}

func TestEventsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, o := New(&fakeBroker{}), &fakeOwner{}
		defer b.Close()
		s := b.OpenSession("")
		d := deliver(t, b, o, messages("q", 1, maxEvents+10), time.Second, s)
		time.Sleep(time.Second)
		waitIdle(t, b)
		got := b.Events(s)
		if len(got) != maxEvents {
			t.Fatalf("%d events are kept, want the latest %d", len(got), maxEvents)
		}
		tokens := map[string]bool{}
		for _, e := range got {
			tokens[e.Token] = true
		}
		if len(tokens) != maxEvents || !tokens[got[len(got)-1].Token] || len(d) != maxEvents+10 {
			t.Error("events were doubled")
		}
	})
}

func TestUnwrittenLeavesWhatWasSettled(t *testing.T) {
	f := &fakeBroker{}
	b, o := New(f), &fakeOwner{}
	defer b.Close()
	d := deliver(t, b, o, messages("q", 1, 3), time.Minute, nil)
	wantStatus(t, "ack", settle(b, d[1].Token, "ack"), api.StatusOK)
	b.Unwritten(d)
	b.Unwritten(d)
	waitIdle(t, b)
	if r := f.gaveBack(); len(r) != 2 || o.slots() != 3 {
		t.Errorf("given back %s, %d slots", describe(r), o.slots())
	}
}

// The leader has not heard of this agent for a while, took a message back, and gave it out here again: the new delivery counts, and the
// app that has the old one is told.
func TestAMessageComesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		s := b.OpenSession("")
		first := deliver(t, b, o, messages("q", 1, 1), time.Hour, s)
		other := deliver(t, b, o, messages("other", 1, 1), time.Hour, s)
		again := deliver(t, b, o, messages("q", 1, 1), time.Hour, nil)
		synctest.Wait()
		if e := b.Events(s); len(e) != 1 || e[0] != (api.Event{Event: "revoked", Token: first[0].Token, Reason: "expired"}) {
			t.Errorf("the app is told %+v", e)
		}
		if r := f.gaveBack(); len(r) != 1 || r[0].m != first[0].Message || o.slots() != 1 {
			t.Errorf("given back %s, %d slots", describe(r), o.slots())
		}
		wantStatus(t, "the first", settle(b, first[0].Token, "ack"), api.StatusExpired)
		wantStatus(t, "the second", settle(b, again[0].Token, "ack"), api.StatusOK)
		wantStatus(t, "that of another queue", settle(b, other[0].Token, "ack"), api.StatusOK)
	})
}

// The same while the old delivery is being settled: each has its own outcome.
func TestAMessageComesAgainUnderItsAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{manual: true}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		first := deliver(t, b, o, messages("q", 1, 1), time.Hour, nil)
		var got api.Status
		go func() { got = settle(b, first[0].Token, "ack") }()
		synctest.Wait()
		again := deliver(t, b, o, messages("q", 1, 1), time.Hour, nil)
		f.finish(api.StatusExpired)
		synctest.Wait()
		wantStatus(t, "the first", got, api.StatusExpired)
		go func() { got = settle(b, again[0].Token, "ack") }()
		synctest.Wait()
		f.finish(api.StatusOK)
		synctest.Wait()
		wantStatus(t, "the second", got, api.StatusOK)
		if o.slots() != 2 || b.Stats().Live != 0 {
			t.Errorf("%d slots, %d live", o.slots(), b.Stats().Live)
		}
	})
}

func TestWaitIdleIsAfterTheOwner(t *testing.T) {
	b, o := New(&fakeBroker{}), &fakeOwner{}
	defer b.Close()
	for i := range 300 {
		d := deliver(t, b, o, messages("q", uint64(i+1), 1), time.Minute, nil)
		go settle(b, d[0].Token, "ack")
		if err := b.WaitIdle(context.Background()); err != nil {
			t.Fatal(err)
		}
		if o.slots() != i+1 {
			t.Fatalf("idle, and %d of %d slots released", o.slots(), i+1)
		}
	}
}
