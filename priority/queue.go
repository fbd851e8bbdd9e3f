package priority

import "github.com/fairlead/fairlead/fairshare"

// Queue decides which level and key of one queue is next: strict between levels, level 0 first, softened by the starvation guard if there is
// one; a fair share between the keys inside a level. See the package comment for the rules.
//
// A Queue is a value without a clock, a lock or a goroutine. One goroutine owns it. Make one with [New].
type Queue struct {
	levels []fairshare.Picker
	order  *Levels
}

// New makes a queue of that many levels. With a guard of N > 0 a level that has had N deliveries since a lower one ran yields a turn; 0 is
// strict.
func New(levels, guard int) *Queue {
	return &Queue{levels: make([]fairshare.Picker, levels), order: NewLevels(levels, guard)}
}

// Wake says that a key has work in a level, and where its next message stands in the order of arrival; see [fairshare.Picker.Wake].
func (q *Queue) Wake(level int, key string, order uint64) { q.levels[level].Wake(key, order) }

// Sleep says that a key has no work in a level; see [fairshare.Picker.Sleep].
func (q *Queue) Sleep(level int, key string) { q.levels[level].Sleep(key) }

// Next returns the level and the key whose turn it is. It returns false when no key has work.
func (q *Queue) Next() (level int, key string, ok bool) {
	if level, ok = q.order.Next(q.hasWork); !ok {
		return 0, "", false
	}
	key, ok = q.levels[level].Next()
	return level, key, ok
}

// Serve gives the next key its turn, and charges it for a message of this weight; see [fairshare.Picker.Serve]. It does nothing when no key
// has work.
func (q *Queue) Serve(w fairshare.Weight) {
	level, _, ok := q.Next()
	if !ok {
		return
	}
	q.order.Serve(level, q.hasWork)
	q.levels[level].Serve(w)
}

func (q *Queue) hasWork(level int) bool {
	_, ok := q.levels[level].Next()
	return ok
}
