package delivery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAHandlerIsOverdueFromItsDeliverysEndUntilItsResult(t *testing.T) {
	for name, end := range map[string]func(*Book, *fakeLease){
		"the lease expires":          func(*Book, *fakeLease) { time.Sleep(2 * time.Minute) },
		"the consumer lease is lost": func(b *Book, lease *fakeLease) { lease.over.Store(true); b.Revoke() },
	} {
		synctest.Test(t, func(t *testing.T) {
			b, lease := New(&fakeBroker{}), &fakeLease{fence: 5}
			defer b.Close()
			s := b.OpenSession("")
			s.DeclareSlots(4)
			ds := deliver(t, b, &fakeOwner{}, lease.messages(1, 2), time.Minute, s)
			b.Written(ds)
			expect.Equal(t, "the overdue handlers before "+name, s.Overdue(), 0)
			end(b, lease)
			synctest.Wait()
			settle(b, ds[0].Token, "extend")
			expect.Equal(t, "the overdue handlers after "+name, s.Overdue(), 2)
			expect.Equal(t, "the listed jobs after "+name, b.Workers().Workers[0].Running, 0)
			settle(b, ds[0].Token, "nack")
			expect.Equal(t, "the overdue handlers after a result", s.Overdue(), 1)
		})
	}
}

func TestAResultThatRevealsALostConsumerLeaseLeavesNoHandlerOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, lease := New(&fakeBroker{}), &fakeLease{fence: 5}
		defer b.Close()
		s := b.OpenSession("")
		s.DeclareSlots(4)
		ds := deliver(t, b, &fakeOwner{}, lease.messages(1, 1), time.Minute, s)
		b.Written(ds)
		lease.over.Store(true)
		settle(b, ds[0].Token, "ack")
		expect.Equal(t, "the overdue handlers", s.Overdue(), 0)
	})
}
