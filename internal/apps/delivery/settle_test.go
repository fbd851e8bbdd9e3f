package delivery

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

func TestAckFinishesOnce(t *testing.T) {
	for _, c := range []struct {
		name          string
		outcome       api.Status
		first, second api.Status
	}{
		{"deleted by this ack", api.StatusOK, api.StatusOK, api.StatusAlreadySettled},
		{"deleted by somebody else", api.StatusAlreadySettled, api.StatusAlreadySettled, api.StatusAlreadySettled},
		{"gone to somebody else", api.StatusExpired, api.StatusExpired, api.StatusExpired},
		{"the queue has another consumer", api.StatusLeaseLost, api.StatusLeaseLost, api.StatusLeaseLost},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &fakeBroker{outcome: func(*broker.Message) api.Status { return c.outcome }}
			b, o := New(f), &fakeOwner{}
			defer b.Close()
			d := deliver(t, b, o, messages("q", 1, 1), time.Minute, nil)
			b.Written(d)
			wantStatus(t, "first ack", settle(b, d[0].Token, "ack"), c.first)
			wantStatus(t, "second ack", settle(b, d[0].Token, "ack"), c.second)
			waitIdle(t, b)
			if o.slots() != 1 {
				t.Errorf("%d slots released, want 1", o.slots())
			}
		})
	}
}

// The book does not keep the payloads that apps have: they can be large, many, and worked on for hours.
func TestPayloadsAreNotKept(t *testing.T) {
	b := New(&fakeBroker{})
	defer b.Close()
	m := messages("q", 1, 1)
	m[0].Data = make([]byte, 1<<20)
	d := deliver(t, b, &fakeOwner{}, m, time.Minute, nil)
	if len(d[0].Message.Data) != 1<<20 {
		t.Error("there is none to write")
	}
	if b.Written(d); m[0].Data != nil {
		t.Errorf("%d bytes are kept", len(m[0].Data))
	}
	wantStatus(t, "ack", settle(b, d[0].Token, "ack"), api.StatusOK)
}

func TestConcurrentAcksOfOneToken(t *testing.T) {
	f := &fakeBroker{}
	b, o := New(f), &fakeOwner{}
	defer b.Close()
	for round := range 200 {
		d := deliver(t, b, o, messages("q", uint64(round+1), 1), time.Minute, nil)
		var wg sync.WaitGroup
		got := make([]api.Status, 8)
		for i := range got {
			wg.Go(func() { got[i] = settle(b, d[0].Token, "ack") })
		}
		wg.Wait()
		slices.Sort(got)
		want := append(slices.Repeat([]api.Status{api.StatusAlreadySettled}, 7), api.StatusOK)
		if !slices.Equal(got, want) {
			t.Fatalf("%v, want exactly one ok", got)
		}
	}
	waitIdle(t, b)
	if o.slots() != 200 || len(f.finishing) != 200 {
		t.Errorf("%d slots released, %d deletes, want 200 each", o.slots(), len(f.finishing))
	}
}

// The second settlement waits for what becomes of the first, and never claims what is not known.
func TestASecondSettlementWaits(t *testing.T) {
	for _, second := range []string{"ack", "nack", "reject", "extend"} {
		for outcome, want := range map[api.Status]api.Status{api.StatusOK: api.StatusAlreadySettled, api.StatusExpired: api.StatusExpired} {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeBroker{manual: true}
				b, o := New(f), &fakeOwner{}
				defer b.Close()
				d := deliver(t, b, o, messages("q", 1, 1), time.Minute, nil)
				go settle(b, d[0].Token, "ack")
				synctest.Wait()
				var got api.Status
				go func() { got = settle(b, d[0].Token, second) }()
				synctest.Wait()
				if got != "" {
					t.Fatalf("answered %q before the outcome", got)
				}
				f.finish(outcome)
				synctest.Wait()
				wantStatus(t, "second", got, want)
			})
		}
	}
}

// The queue's leader knows the backoff: the book passes on what the app has said.
func TestNackPassesOnItsDelay(t *testing.T) {
	for _, c := range []struct {
		words []string
		wait  time.Duration
	}{
		{[]string{"nack", "0s"}, 0},
		{[]string{"nack", "72h"}, 72 * time.Hour},
		{[]string{"nack"}, -1},
	} {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		d := deliver(t, b, o, messages("q", 1, 1), time.Minute, nil)
		wantStatus(t, c.words[0], settle(b, d[0].Token, c.words...), api.StatusOK)
		if r := f.gaveBack(); len(r) != 1 || r[0].how.Result != queue.Nack || r[0].how.Delay != c.wait || o.slots() != 1 {
			t.Errorf("%v: given back %+v, %d slots", c.words, r, o.slots())
		}
		wantStatus(t, "again", settle(b, d[0].Token, "ack"), api.StatusAlreadySettled)
		b.Close()
	}
}

func TestNackKeepsItsReason(t *testing.T) {
	f := &fakeBroker{}
	b, o := New(f), &fakeOwner{}
	defer b.Close()
	d := deliver(t, b, o, messages("q", 1, 1), time.Minute, nil)
	settleAll(b, []api.Settlement{{Token: d[0].Token, Result: api.Nack, Delay: "1s", Reason: "card declined"}})
	if r := f.gaveBack(); len(r) != 1 || r[0].how.Reason != "card declined" {
		t.Errorf("reason of %+v is lost", r)
	}
}

// A nack of what went to somebody else meanwhile changes nothing, and its slot is free.
func TestNackOfWhatIsSomebodyElses(t *testing.T) {
	for _, want := range []api.Status{api.StatusExpired, api.StatusLeaseLost} {
		b, o := New(&fakeBroker{fail: func(*broker.Message) api.Status { return want }}), &fakeOwner{}
		d := deliver(t, b, o, messages("q", 1, 1), time.Minute, nil)
		for _, word := range []string{"nack", "ack"} {
			wantStatus(t, word, settle(b, d[0].Token, word), want)
		}
		if o.slots() != 1 || b.InFlight() != 0 {
			t.Errorf("%v: %d slots released, %d in flight", want, o.slots(), b.InFlight())
		}
		b.Close()
	}
}

func TestAListIsAnsweredInOrder(t *testing.T) {
	f := &fakeBroker{}
	b, o := New(f), &fakeOwner{}
	defer b.Close()
	d := deliver(t, b, o, messages("q", 1, 4), time.Minute, nil)
	list := []api.Settlement{
		{Token: d[3].Token, Result: api.Nack, Delay: "0s"},
		{Token: "stranger", Result: api.Ack},
		{Token: d[0].Token, Result: api.Extend},
		{Token: d[0].Token, Result: api.Ack},
		{Token: d[0].Token, Result: api.Ack},
		{Token: d[1].Token, Result: api.Nack, Delay: "0s"},
		{Token: d[1].Token, Result: api.Ack},
	}
	want := []api.Status{
		api.StatusOK, api.StatusUnknown, api.StatusOK, api.StatusOK, api.StatusAlreadySettled, api.StatusOK,
		api.StatusAlreadySettled,
	}
	got := settleAll(b, list)
	for i := range want {
		if got[i].Token != list[i].Token || got[i].Status != want[i] {
			t.Errorf("%d: %+v, want %s of %s", i, got[i], want[i], list[i].Token)
		}
	}
	// The two nacks went back in ascending order, whatever their order in the list.
	wantAscending(t, f.gaveBack())
	if b.InFlight() != 1 || o.slots() != 3 {
		t.Errorf("%d in flight and %d slots, want 1 and 3", b.InFlight(), o.slots())
	}
	if len(settleAll(b, nil)) != 0 {
		t.Error("an empty list has answers")
	}
}

// Who cannot wait is told that the outcome is not known; the ack goes on, and is remembered.
func TestSettleGivesUpWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{manual: true}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		d := deliver(t, b, o, messages("q", 1, 1), time.Hour, nil)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		got := b.Settle(ctx, []Settlement{{token: d[0].Token, result: api.Ack}, {token: "x", result: api.Ack}})
		wantStatus(t, "ack", got[0].Status, api.StatusUnavailable)
		wantStatus(t, "stranger", got[1].Status, api.StatusUnknown)
		f.finish(api.StatusOK)
		wantStatus(t, "ack again", settle(b, d[0].Token, "ack"), api.StatusAlreadySettled)
		if o.slots() != 1 {
			t.Errorf("%d slots, want 1", o.slots())
		}
	})
}

// The acks of a list go to each queue's leader together, as far as one request holds them and one owner has their slots.
func TestAcksOfAListGoTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{manual: true}
		b, o, other := New(f), &fakeOwner{}, &fakeOwner{}
		defer b.Close()
		delayed := messages("b", 2, 3)
		delayed[1].Delayed = "handle"
		var list []api.Settlement
		for _, d := range slices.Concat(
			deliver(t, b, o, messages("a", 1, leader.MaxSettle+1), time.Hour, nil), deliver(t, b, o, messages("b", 1, 1), time.Hour, nil),
			deliver(t, b, other, delayed, time.Hour, nil),
		) {
			list = append(list, api.Settlement{Token: d.Token, Result: api.Ack})
		}
		go settleAll(b, list)
		synctest.Wait()
		var together []int
		for before := 0; f.finish(); before = o.slots() + other.slots() {
			together = append(together, o.slots()+other.slots()-before)
		}
		if !slices.Equal(together, []int{leader.MaxSettle, 1, 1, 3}) || o.slots() != leader.MaxSettle+2 || other.slots() != 3 {
			t.Errorf("%v acks went together; %d and %d slots are free", together, o.slots(), other.slots())
		}
	})
}
