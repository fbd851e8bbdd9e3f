package locks

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestBlockedJobsAreCountedUntilTheyLeave(t *testing.T) {
	table, group := New(1, 0, func(int) bool { return false }), new(Group)
	table.SetState(group, Open)
	table.Hold(1, "x")
	for seq := uint64(2); seq <= 5; seq++ {
		table.Block(Job{Seq: seq, Lock: "x", Limit: 1, Group: group})
	}
	table.Forget(5)
	expect.Equal(t, "the lock", table.UseOf("x"), Use{Holders: 1, Oldest: 1, Blocked: 3})
	expect.Equal(t, "the table", table.Blocked(), 3)
	expect.Equal(t, "the bitmaps of similar jobs", len(table.blocked.blocks[0]), 1)
	expect.Equal(t, "the jobs 4 and 5 contend", []bool{table.IsContending(4), table.IsContending(5)}, []bool{true, false})
	table.Release(1, "x", 0)
	expect.Equal(t, "the jobs without an offer", group.Blocked(), 2)
	expect.Equal(t, "the upcoming jobs", slices.Collect(table.Upcoming(group)), []uint64{2})
	expect.Equal(t, "the offers that another tenant wants", group.contested.Len(), 0)
	for seq := uint64(2); seq <= 4; seq++ {
		table.Forget(seq)
	}
	expect.Equal(t, "the locks in memory", len(table.locks), 0)
	expect.Equal(t, "the blocks in memory", len(table.blocked.blocks), 0)
}

func TestAnOfferYieldsToOneOfAHigherLevel(t *testing.T) {
	table := New(2, 0, func(int) bool { return false })
	low, high := Job{Seq: 1, Lock: "x", Limit: 1, Group: &Group{Level: 1}}, Job{Seq: 2, Lock: "x", Limit: 1, Group: new(Group)}
	for _, job := range []Job{low, high} {
		table.SetState(job.Group, Open)
		table.Block(job)
	}
	expect.Equal(t, "the low and the high job may start", []bool{table.MayStart(low), table.MayStart(high)}, []bool{false, true})
}

func TestATenantThatWasPassedOverGetsEverLongerReservations(t *testing.T) {
	table, slow, other := New(1, 0, func(int) bool { return false }), new(Group), new(Group)
	table.SetState(slow, Open)
	table.SetState(other, Open)
	table.Block(Job{Seq: 1, Lock: "x", Limit: 1, Group: slow})
	table.Block(Job{Seq: 2, Lock: "x", Limit: 1, Group: other})
	passRound := func() {
		table.RecordStart(nil, 0, 1)
		table.RecordStart(nil, 0, 1)
	}
	passRound()
	for _, ticks := range []int{firstReservationTicks, 2 * firstReservationTicks} {
		expect.Equal(t, "the other tenant has the offer", table.HasOffer(2), true)
		passRound()
		table.RecordStart(slow, 0, 1) // this job needs no lock
		passRound()
		for range ticks {
			expect.Equal(t, "the lock is reserved", table.HasOffer(1), true)
			table.Tick()
		}
	}
	expect.Equal(t, "the other tenant has the offer again", table.HasOffer(2), true)
}

func TestATenantThatHasJustHadTheLockIsNotOwedAReservation(t *testing.T) {
	table, served, other := New(1, 0, func(int) bool { return false }), &Group{starts: 9}, new(Group)
	for seq, group := range []*Group{served, served, other, other} {
		table.SetState(group, Open)
		table.Block(Job{Seq: uint64(1 + seq), Lock: "x", Limit: 1, Group: group})
	}
	table.Hold(1, "x")
	table.RecordStart(served, 0, 9)
	table.SetState(served, Limited)
	table.Release(1, "x", 0)
	table.Hold(3, "x")
	table.Release(3, "x", 0)
	expect.Equal(t, "the other tenant has the offer", table.HasOffer(4), true)
}
