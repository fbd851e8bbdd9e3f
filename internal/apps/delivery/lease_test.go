package delivery

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

func TestALeaseEndsAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		begin := time.Now()
		long := deliver(t, b, o, messages("q", 1, 1), time.Minute, nil)
		short := deliver(t, b, o, messages("q", 2, 1), 5*time.Second, nil)
		b.Written(long)
		b.Written(short)
		if !short[0].Deadline.Equal(begin.Add(5 * time.Second)) {
			t.Errorf("deadline %v", short[0].Deadline)
		}
		time.Sleep(5*time.Second - 1)
		synctest.Wait()
		if len(f.gaveBack()) != 0 {
			t.Fatal("expired too soon")
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		r := f.gaveBack()
		if len(r) != 1 || r[0].m.Seq != 2 || r[0].how.Result != queue.Lost || r[0].how.Delay != 0 {
			t.Fatalf("after 5 s: %s", describe(r))
		}
		if o.slots() != 1 {
			t.Errorf("%d slots, want 1", o.slots())
		}
		wantStatus(t, "late ack", settle(b, short[0].Token, "ack"), api.StatusExpired)
		wantStatus(t, "late extend", settle(b, short[0].Token, "extend"), api.StatusExpired)
		wantStatus(t, "ack in time", settle(b, long[0].Token, "ack"), api.StatusOK)
		waitIdle(t, b)
	})
}

func TestExtendMovesTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		d := deliver(t, b, o, messages("q", 1, 2), 10*time.Second, nil)
		time.Sleep(9 * time.Second)
		wantStatus(t, "extend", settle(b, d[0].Token, "extend"), api.StatusOK)          // to 19 s: its own lease
		wantStatus(t, "extend 2s", settle(b, d[1].Token, "extend", "2s"), api.StatusOK) // to 11 s
		for _, c := range []struct {
			at   time.Duration
			back int
		}{{11*time.Second - 1, 0}, {11 * time.Second, 1}, {19*time.Second - 1, 1}, {19 * time.Second, 2}} {
			time.Sleep(c.at - b.now())
			synctest.Wait()
			if got := len(f.gaveBack()); got != c.back {
				t.Fatalf("at %v: %d given back, want %d", c.at, got, c.back)
			}
		}
	})
}

// An extension to an earlier time counts too.
func TestExtendCanShorten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		d := deliver(t, b, o, messages("q", 1, 1), time.Hour, nil)
		settle(b, d[0].Token, "extend", "1s")
		time.Sleep(time.Second)
		synctest.Wait()
		if len(f.gaveBack()) != 1 {
			t.Error("not given back after the shorter lease")
		}
	})
}

func TestAnAckInProgressIsNotExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{manual: true}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		d := deliver(t, b, o, messages("q", 1, 1), time.Second, nil)
		var got api.Status
		go func() { got = settle(b, d[0].Token, "ack") }()
		time.Sleep(time.Minute)
		synctest.Wait()
		f.finish(api.StatusOK)
		synctest.Wait()
		wantStatus(t, "ack", got, api.StatusOK)
		if len(f.gaveBack()) != 0 || o.slots() != 1 {
			t.Errorf("%d given back, %d slots", len(f.gaveBack()), o.slots())
		}
	})
}

func TestTenThousandLeasesExpireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 10_000
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		for i := n / 100; i > 0; i-- { // handed out in descending order
			deliver(t, b, o, messages("q", uint64(i*100), 100), time.Minute, nil)
		}
		time.Sleep(time.Minute)
		waitIdle(t, b)
		if len(f.gaveBack()) != n || o.slots() != n {
			t.Fatalf("%d given back, %d slots", len(f.gaveBack()), o.slots())
		}
		wantAscending(t, f.gaveBack())
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.byToken) != 0 || len(b.byMessage) != 0 {
			t.Errorf("%d tokens, %d messages are kept", len(b.byToken), len(b.byMessage))
		}
	})
}

func TestSettledTokensAreKnownForTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeBroker{}
		b, o := New(f), &fakeOwner{}
		defer b.Close()
		d := deliver(t, b, o, messages("q", 1, 2), time.Second, nil)
		settle(b, d[0].Token, "ack")
		time.Sleep(time.Second) // d[1] expires
		for _, c := range []struct {
			at             time.Duration
			acked, expired api.Status
		}{
			{2 * time.Second, api.StatusAlreadySettled, api.StatusExpired},
			{10*time.Minute - 1, api.StatusAlreadySettled, api.StatusExpired},
			{10*time.Minute + 20*time.Second, api.StatusUnknown, api.StatusUnknown},
			{12 * time.Hour, api.StatusUnknown, api.StatusUnknown},
		} {
			time.Sleep(c.at - b.now())
			wantStatus(t, c.at.String(), settle(b, d[0].Token, "ack"), c.acked)
			wantStatus(t, c.at.String(), settle(b, d[1].Token, "ack"), c.expired)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.outcomes.chunks) != 0 {
			t.Errorf("%d chunks of memory are kept", len(b.outcomes.chunks))
		}
	})
}

func TestWaitIdleGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, o := New(&fakeBroker{}), &fakeOwner{}
		defer b.Close()
		deliver(t, b, o, messages("q", 1, 3), time.Hour, nil)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := b.WaitIdle(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("WaitIdle with three in flight: %v", err)
		}
	})
}
