package follow

import "github.com/fairlead/fairlead/agent/internal/core/jobindex"

// Walk searches a whole index in bounded steps. Call it outside the event loop. It runs step on the loop until the walk
// is done, and passes the results of each step to take on the caller's goroutine. It returns [ErrAskAgain] if the value
// of epoch changes between two steps, which means that the index was emptied.
func Walk[T any](t *Term, epoch func() int, step func(*jobindex.Walk) []T, take func([]T)) error {
	var began, now int
	for w, first := jobindex.Everything(), true; !w.Done(); first = false {
		var found []T
		if err := t.Call(func() { now, found = epoch(), step(&w) }); err != nil {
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
