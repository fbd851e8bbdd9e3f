package priority

import "github.com/fairlead/fairlead/fairshare"

// Queue picks the priority level and the tenant that a queue serves next. Higher levels go first, starting with level
// 0, unless the starvation guard gives a lower level a turn. Tenants share each level by weight. See the package
// comment for the rules.
//
// A Queue has no clock, lock or goroutine, and is not safe for concurrent use. Create one with [New].
type Queue struct {
	levels []fairshare.Picker
	order  *Levels
}

// New returns a Queue with the given number of priority levels. If guard is positive, a level gives one turn to a
// waiting lower level after every guard deliveries. If guard is 0, priorities are strict.
func New(levels, guard int) *Queue {
	return &Queue{levels: make([]fairshare.Picker, levels), order: NewLevels(levels, guard)}
}

// Wake marks the tenant key as having waiting jobs in level. order is the arrival number of its next job; see
// [fairshare.Picker.Wake].
func (q *Queue) Wake(level int, key string, order uint64) { q.levels[level].Wake(key, order) }

// Sleep marks the tenant key as having no waiting jobs in level; see [fairshare.Picker.Sleep].
func (q *Queue) Sleep(level int, key string) { q.levels[level].Sleep(key) }

// Next returns the level and the tenant that should be served next. It returns false if no jobs are waiting.
func (q *Queue) Next() (level int, key string, ok bool) {
	if level, ok = q.order.Next(q.hasWork); !ok {
		return 0, "", false
	}
	key, ok = q.levels[level].Next()
	return level, key, ok
}

// Serve charges the level and the tenant that [Queue.Next] returns for one job of weight w; see
// [fairshare.Picker.Serve]. It does nothing if no jobs are waiting.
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
