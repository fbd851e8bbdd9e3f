package priority

// Levels decides which level is next, for callers that choose among the keys of a level themselves. [Queue] follows the same rules. Its
// methods take a function that reports whether a level has work. One goroutine owns it. Make one with [NewLevels].
type Levels struct {
	guard  int   // 0: strict
	served []int // by level: deliveries since a lower one ran, while a lower one had work
}

// NewLevels makes that many levels, with a guard as for [New].
func NewLevels(levels, guard int) *Levels {
	return &Levels{guard: guard, served: make([]int, levels)}
}

// Next returns the level whose turn it is. It returns false when none has work.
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

// Serve counts a delivery of a level. If the turn was a lower level's, that keeps it.
func (l *Levels) Serve(level int, hasWork func(level int) bool) {
	clear(l.served[:level])
	if l.guard > 0 && l.nextBelow(level, hasWork) >= 0 {
		l.served[level]++
	}
}

// nextBelow returns the next lower level that has work, or -1.
func (l *Levels) nextBelow(level int, hasWork func(level int) bool) int {
	for lower := level + 1; lower < len(l.served); lower++ {
		if hasWork(lower) {
			return lower
		}
	}
	return -1
}
