package delays

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// lane is the due messages of one tenant at one level. A queue that serves in arrival order has one lane for each level.
type lane struct {
	level int
	token string
}

func laneOf(def config.Queue, d names.Delayed) lane {
	if !def.KeysApart() {
		return lane{level: levelOf(def, d)}
	}
	return lane{levelOf(def, d), d.Token}
}

// turns decides in which order due messages enter their queue. It remembers whose turn it was, because a full queue takes only the
// first few of each list. The zero value is ready.
type turns struct {
	last  map[lane]uint64
	clock uint64
}

// order sorts due messages, given the earliest first: by level, then one of each tenant in turn, beginning with the one that has waited
// longest for a turn. Each tenant's messages keep their order.
func (t *turns) order(def config.Queue, due []names.Delayed) []names.Delayed {
	type place struct {
		level, round, index int
		last                uint64
	}
	places, rounds := make([]place, len(due)), map[lane]int{}
	for i, d := range due {
		l := laneOf(def, d)
		places[i] = place{level: l.level, round: rounds[l], index: i, last: t.last[l]}
		rounds[l]++
	}
	maps.DeleteFunc(t.last, func(l lane, _ uint64) bool { return rounds[l] == 0 })
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.level, b.level), cmp.Compare(a.round, b.round), cmp.Compare(a.last, b.last), cmp.Compare(a.index, b.index))
	})
	ordered := make([]names.Delayed, len(due))
	for i, p := range places {
		ordered[i] = due[p.index]
	}
	return ordered
}

// entered notes that a message has had its turn.
func (t *turns) entered(def config.Queue, d names.Delayed) {
	if t.last == nil {
		t.last = map[lane]uint64{}
	}
	t.clock++
	t.last[laneOf(def, d)] = t.clock
}
