package priority

// Levels picks the next priority level by the same rules as [Queue], for callers that pick the tenant themselves. Its
// methods take a callback that reports whether a level has waiting jobs. It is not safe for concurrent use. Create one
// with [NewLevels].
type Levels struct {
	guard int // the starvation guard; 0 means strict priority
	// served counts each level's deliveries since a lower level last ran. It counts only while a lower level is
	// waiting.
	served []int
}

// NewLevels returns a Levels with the given number of priority levels. guard is the starvation guard, as described for
// [New].
func NewLevels(levels, guard int) *Levels {
	return &Levels{guard: guard, served: make([]int, levels)}
}

// Next returns the level that should be served next. It returns false if no level has waiting jobs.
func (l *Levels) Next(hasWork func(level int) bool) (level int, ok bool) {
	level = l.nextBelow(-1, hasWork)
	if level < 0 {
		return 0, false
	}
	for l.guard > 0 && l.served[level] >= l.guard {
		lower := l.nextBelow(level, hasWork)
		if lower < 0 {
			break
		}
		level = lower
	}
	return level, true
}

// Serve records a delivery from level for the starvation guard, and resets the counts of all higher levels. If a lower
// level was due instead, that level stays due.
func (l *Levels) Serve(level int, hasWork func(level int) bool) {
	clear(l.served[:level])
	if l.guard > 0 && l.nextBelow(level, hasWork) >= 0 {
		l.served[level]++
	}
}

// nextBelow returns the next lower-priority level that has waiting jobs, or -1 if there is none.
func (l *Levels) nextBelow(level int, hasWork func(level int) bool) int {
	for lower := level + 1; lower < len(l.served); lower++ {
		if hasWork(lower) {
			return lower
		}
	}
	return -1
}
