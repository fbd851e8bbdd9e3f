package delivery

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// fakeLease is a tenure's right, as a test wants it: for an hour, until a time, or over.
type fakeLease struct {
	fence uint64
	until time.Time
	over  atomic.Bool
}

func (g *fakeLease) held() (uint64, time.Time) {
	switch {
	case g.over.Load():
		return 0, time.Time{}
	case g.until.IsZero():
		return g.fence, time.Now().Add(time.Hour)
	}
	return g.fence, g.until
}

// messages returns n messages of a tenure.
func (g *fakeLease) messages(first uint64, n int) []*broker.Message {
	tenure := broker.NewTenure(g.fence, g.held)
	msgs := messages("q", first, n)
	for _, m := range msgs {
		m.Tenure = tenure
	}
	return msgs
}

// What was handed out in a tenure that is over is told to its app, not settled, and not counted as an attempt here; what
// is of another tenure, or of none, stays.
func TestRevoke(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		old, now := &fakeLease{fence: 5}, &fakeLease{fence: 6}
		s := b.OpenSession("")
		lost := deliver(t, b, o, old.messages(1, 2), time.Minute, s)
		b.Written(lost)
		kept := append(deliver(t, b, o, now.messages(11, 1), time.Minute, s), deliver(t, b, o, messages("plain", 21, 1), time.Minute, nil)...)
		old.over.Store(true)
		if n := b.Revoke(); n != 2 {
			t.Errorf("%d revoked, want 2", n)
		}
		var told []string
		for _, e := range b.Events(s) {
			if e.Event != "revoked" || e.Reason != "lease_lost" {
				t.Errorf("event %+v", e)
			}
			told = append(told, e.Token)
		}
		slices.Sort(told)
		if want := []string{lost[0].Token, lost[1].Token}; !slices.Equal(told, want) {
			t.Errorf("told of %v, want %v", told, want)
		}
		for _, word := range []string{"ack", "nack", "reject", "extend"} {
			wantStatus(t, word+" of a lost tenure", settle(b, lost[0].Token, word), api.StatusLeaseLost)
		}
		for _, d := range kept {
			wantStatus(t, "ack of what is held", settle(b, d.Token, "ack"), api.StatusOK)
		}
		waitIdle(t, b)
		for _, r := range f.gaveBack() {
			if r.how.Result != queue.Unused {
				t.Errorf("%+v counts as an attempt", r)
			}
		}
		if got := b.Stats(); got.InFlight != 0 || o.slots() != 4 {
			t.Errorf("%d in flight, %d slots released", got.InFlight, o.slots())
		}
	})
}

// An ack that comes after the tenure, and before anybody said so, is refused all the same: that is what a process finds
// that was paused past its lease.
func TestLateSettlementIsRefused(t *testing.T) {
	for _, word := range []string{"ack", "nack", "reject", "extend"} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeBroker{}
			b, o := New(f), &fakeOwner{}
			defer b.Close()
			g := &fakeLease{fence: 5}
			d := deliver(t, b, o, g.messages(1, 1), time.Minute, nil)
			g.over.Store(true)
			wantStatus(t, word, settle(b, d[0].Token, word), api.StatusLeaseLost)
			waitIdle(t, b)
			if len(f.finishing) > 0 || o.slots() != 1 {
				t.Errorf("%s: %d deletes, %d slots", word, len(f.finishing), o.slots())
			}
			if word != "extend" && o.endings[0] != queue.Unused {
				t.Errorf("%s: ended as %v", word, o.endings[0])
			}
		})
	}
}

// When the queue has no single active consumer any more, what was handed out may be settled, whatever became of the lease.
func TestATenureOfAQueueThatNeedsNoneAnyMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, o := New(&fakeBroker{}), &fakeOwner{}
		defer b.Close()
		g := &fakeLease{fence: 5}
		d := deliver(t, b, o, g.messages(1, 1), time.Minute, nil)
		d[0].Message.Tenure.Free()
		g.over.Store(true)
		wantStatus(t, "ack", settle(b, d[0].Token, "ack"), api.StatusOK)
	})
}

// The tenure ends while a settlement is carried out: what the queue's leader says counts.
func TestTenureEndsWithASettlementUnderWay(t *testing.T) {
	for name, c := range map[string]struct {
		outcome api.Status
		want    api.Status
	}{
		"deleted": {api.StatusOK, api.StatusOK},
		"refused": {api.StatusLeaseLost, api.StatusLeaseLost},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeBroker{manual: true}
			b, o := New(f), &fakeOwner{}
			defer b.Close()
			g := &fakeLease{fence: 5}
			d := deliver(t, b, o, g.messages(1, 1), time.Minute, nil)
			answer := make(chan api.Status, 1)
			go func() { answer <- settle(b, d[0].Token, "ack") }()
			synctest.Wait()
			g.over.Store(true)
			b.Revoke()
			f.finish(c.outcome)
			wantStatus(t, name, <-answer, c.want)
			synctest.Wait()
			waitIdle(t, b)
			if o.slots() != 1 {
				t.Errorf("%s: %d slots released", name, o.slots())
			}
		})
	}
}

// A nack that reaches the queue's leader too late: the message is the next holder's.
func TestTenureEndsUnderANack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{fail: func(*broker.Message) api.Status { return api.StatusLeaseLost }}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		g := &fakeLease{fence: 5}
		s := b.OpenSession("")
		d := deliver(t, b, o, g.messages(1, 1), time.Minute, s)
		wantStatus(t, "nack", settle(b, d[0].Token, "nack"), api.StatusLeaseLost)
		waitIdle(t, b)
		if e := b.Events(s); o.slots() != 1 || len(e) != 1 {
			t.Errorf("%d slots, told %v", o.slots(), e)
		}
	})
}

// Without trust nothing is handed out: it goes back, and the slot is free.
func TestNothingIsHandedOutWithoutTrust(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		g := &fakeLease{fence: 5}
		g.over.Store(true)
		if d := deliver(t, b, o, append(g.messages(1, 1), messages("plain", 2, 1)...), time.Minute, nil); len(d) != 1 || d[0].Message.Queue != "plain" {
			t.Fatalf("%d handed out", len(d))
		}
		for o.slots() < 1 {
			time.Sleep(time.Millisecond)
		}
		if r := f.gaveBack(); len(r) != 1 || r[0].m.Seq != 1 || r[0].how.Result != queue.Unused || b.Stats().Late != 1 {
			t.Errorf("given back %v", describe(r))
		}
	})
}

// What is written to an app may be as long as the first of its tenures lasts, whose end renewals move.
func TestTrustEnds(t *testing.T) {
	soon, later := time.Now().Add(time.Minute), time.Now().Add(time.Hour)
	a, b := &fakeLease{fence: 5, until: later}, &fakeLease{fence: 6, until: soon}
	ds := make([]Delivery, 0, 4)
	for _, m := range append(append(a.messages(1, 2), b.messages(3, 1)...), messages("plain", 9, 1)...) {
		ds = append(ds, Delivery{Message: m})
	}
	if TrustEnds(ds[3:]) != nil || TrustEnds(nil) != nil {
		t.Error("what needs no tenure has an end")
	}
	ends := TrustEnds(ds)
	if got := ends(); !got.Equal(soon) {
		t.Errorf("it ends at %v, want %v", got, soon)
	}
	b.until = later.Add(1)
	if got := ends(); !got.Equal(later) {
		t.Errorf("renewed: it ends at %v, want %v", got, later)
	}
	b.over.Store(true)
	if got := ends(); got.After(time.Now()) {
		t.Errorf("of a tenure that is over: %v", got)
	}
}
