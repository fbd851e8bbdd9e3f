package follow

import "github.com/fairlead/fairlead/agent/internal/core/jobindex"

// Walk searches a whole index, off the loop. It calls step on the loop until the walk is done, and hands each step's findings to take,
// off the loop. It returns [ErrAskAgain] if the index is emptied between two steps, which epoch tells.
func Walk[T any](t *Term, epoch func() int, step func(*jobindex.Walk) []T, take func([]T)) error {
	var began, now int
	for w, first := jobindex.Everything(), true; !w.Done(); first = false {
		var found []T
		if err := t.On(func() { now, found = epoch(), step(&w) }); err != nil {
			return err
		}
		if first {
			began = now
		}
		if now != began {
			return ErrAskAgain
		}
		take(found)
	}
	return nil
}
