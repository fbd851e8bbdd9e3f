package inflight

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

func TestWhichRevocationsKeepTheSlot(t *testing.T) {
	token := journal.Delivery{Boot: "b", Take: 1}
	for name, c := range map[string]struct {
		revoked     queue.Holding
		news, slots int
		named       []queue.Holding
	}{
		"given to another":             {queue.Holding{Seq: 7, Take: 1}, 1, 0, nil},
		"kept":                         {queue.Holding{Seq: 7, Take: 1, Keep: true}, 1, 1, []queue.Holding{{Seq: 7, Take: 1, Keep: true}}},
		"cancelled by an older leader": {queue.Holding{Seq: 7, Take: 1, Cancelled: true}, 1, 1, nil},
		"another delivery":             {queue.Holding{Seq: 7, Take: 2}, 0, 1, []queue.Holding{{Seq: 7, Take: 1}}},
	} {
		table, load, w := new(Table), new(Load), new(Worker)
		table.Add(token, []queue.Taken{{Message: &queue.Message{Seq: 7}}})[0].Assign(load, w)
		news := table.Revoke([]queue.Holding{c.revoked, c.revoked})
		named, _ := table.Holdings(10)
		if len(news) != c.news || load.Jobs() != c.slots || !slices.Equal(named, c.named) {
			t.Errorf("%s: news %v, %d slots, the beat names %v", name, news, load.Jobs(), named)
		}
		table.Settled(7, token)
		table.Settled(7, token)
		if load.Jobs() != 0 || w.Occupancy() != (Occupancy{}) || table.Len() != 0 {
			t.Errorf("%s: after the settlement %d slots, worker %+v", name, load.Jobs(), w.Occupancy())
		}
	}
}

func TestALaterDeliveryReplacesTheEarlierOne(t *testing.T) {
	table, load := new(Table), new(Load)
	for take := range uint64(2) {
		table.Add(journal.Delivery{Take: take}, []queue.Taken{{Message: &queue.Message{Seq: 7}}})[0].Assign(load, nil)
	}
	table.Settled(7, journal.Delivery{Take: 0})
	if load.Jobs() != 1 || table.Len() != 1 {
		t.Errorf("%d slots and %d jobs, want 1 of each", load.Jobs(), table.Len())
	}
}

func TestAnAdoptedJobCountsUntilItLeaves(t *testing.T) {
	token := journal.Delivery{Boot: "old", Take: 1}
	for name, leave := range map[string]func(*Table){
		"settled": func(table *Table) { table.Settled(7, token) },
		"revoked": func(table *Table) { table.Revoke([]queue.Holding{{Seq: 7, Take: 3}}) },
		"delivered again": func(table *Table) {
			table.Add(journal.Delivery{Take: 4}, []queue.Taken{{Message: &queue.Message{Seq: 7}}})
		},
	} {
		table := new(Table)
		table.Adopt(7, token, 2, nil)
		table.Adopt(7, token, 3, nil)
		before := table.Adopted()
		if leave(table); before != 1 || table.Adopted() != 0 {
			t.Errorf("%s: %d adopted jobs before and %d after, want 1 and 0", name, before, table.Adopted())
		}
	}
}
