package follow

import "github.com/fairlead/fairlead/internal/core/jobindex"

// Walk searches a whole index in bounded steps, so that the search does not block the event loop for long. Call it
// outside the loop. It takes three callbacks:
//
//   - epoch returns how many times the index has been emptied. If that number changes between two steps, Walk returns
//     [ErrAskAgain].
//   - step searches the next part of the index. It runs on the event loop, repeatedly until the search is complete.
//   - take receives the results of each step, on the caller's goroutine.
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
