package queue

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/internal/jobs"
)

// Numbers are the figures of a queue that its status shows.
type Numbers struct {
	Levels []LevelNumbers `json:"levels"`
	Keys   []KeyNumbers   `json:"keys"`  // those with the most messages first
	Total  int            `json:"total"` // keys that have messages
	Held   []Held         `json:"held,omitempty"`
	Odd    int            `json:"odd"`   // messages on subjects that no publisher of Fairlead's writes
	Bytes  uint64         `json:"bytes"` // of the stream
}

// LevelNumbers are those of a level.
type LevelNumbers struct {
	Waiting  int       `json:"waiting"`
	InFlight int       `json:"in_flight"`
	Later    int       `json:"later"`           // wait to be tried again
	Oldest   time.Time `json:"oldest,omitzero"` // when the first one that waits was stored, if that is known
}

// KeyNumbers are those of a tenant.
type KeyNumbers struct {
	Key      string `json:"key"`
	Waiting  int    `json:"waiting"`
	InFlight int    `json:"in_flight"`
	Later    int    `json:"later"`
	Plan     string `json:"plan,omitempty"`
}

// Numbers counts, from how many messages there are of each subject. The result has at most so many tenants.
func (q *Queue) Numbers(now time.Time, stored map[string]int, keys int) *Numbers {
	q.Due(now)
	n := &Numbers{Levels: make([]LevelNumbers, q.def.Levels)}
	byKey := map[string]*KeyNumbers{}
	add := func(line string, waiting, out, later int) {
		a := AddressOf(&q.def, line)
		k := byKey[a.Key]
		if k == nil {
			k = &KeyNumbers{Key: a.Key}
			byKey[a.Key] = k
		}
		l := &n.Levels[a.Level]
		l.Waiting, l.InFlight, l.Later = l.Waiting+waiting, l.InFlight+out, l.Later+later
		k.Waiting, k.InFlight, k.Later = k.Waiting+waiting, k.InFlight+out, k.Later+later
		if a.Odd {
			n.Odd += waiting
		}
	}
	for line, count := range stored {
		add(line, count, 0, 0)
	}
	for line, count := range q.state.Remains.Lines() {
		add(line, -count, 0, 0)
	}
	for _, r := range q.state.Out {
		add(r.Line, -1, 1, 0)
	}
	for _, b := range q.state.Back {
		if b.Final != "" || b.Until.After(now) {
			add(b.Line, -1, 0, 1)
		}
	}
	for i := range n.Levels {
		n.Levels[i].Waiting = max(n.Levels[i].Waiting, 0)
	}
	for _, k := range slices.SortedFunc(maps.Values(byKey), func(a, b *KeyNumbers) int {
		return cmp.Or(cmp.Compare(b.Waiting+b.InFlight+b.Later, a.Waiting+a.InFlight+a.Later), cmp.Compare(a.Key, b.Key))
	}) {
		if k.Waiting+k.InFlight+k.Later <= 0 {
			break
		}
		if n.Total++; len(n.Keys) < keys {
			k.Plan = q.PlanOf(k.Key)
			n.Keys = append(n.Keys, *k)
		}
	}
	n.Held = q.HeldBack(now, max(keys, 1))
	return n
}

// Oldest returns when the first waiting message of a level was stored, or which read tells that.
func (q *Queue) Oldest(level int) (at time.Time, r Read, known bool) {
	var first *backlog.Line // nil: the first message came back
	least := cmp.Or(q.jobs.First(level, jobs.Ready), math.MaxUint64)
	for _, c := range q.backlog.Classes() {
		if l, bound := c.First(); c.Level == level && l != nil && bound < least {
			first, least = l, bound
		}
	}
	switch {
	case least == math.MaxUint64:
		return at, r, true
	case first == nil:
		return at, Read{From: least, Max: 1}, false
	case first.Buffered() > 0:
		return messageOf(first.Head()).Stored, r, true
	}
	return at, Read{Filter: first.Class.Filter, From: least, Max: 1}, false
}

// Unfinished returns the reads that find the unfinished messages of a level. With a key they find those of that tenant, and others where
// tenants are not told apart.
func (q *Queue) Unfinished(level int, key *string) (reads []Read) {
	if key != nil && q.keyed {
		if s := q.shares[shareKey{level, *key}]; s != nil {
			for _, l := range s.lines {
				reads = append(reads, Read{Filter: l.Name, From: q.oldest(l.Class)})
			}
		}
		return reads
	}
	for _, c := range q.backlog.Classes() {
		if c.Level == level {
			reads = append(reads, Read{Filter: c.Filter, From: q.oldest(c)})
		}
	}
	return reads
}
