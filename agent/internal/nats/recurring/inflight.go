package recurring

import "sync"

// UnderWay counts the runs that may be about to publish, by tenant. A run counts from before it reads its schedule. So once a tenant's
// schedules are deleted and its count has been 0, no job of theirs is still to come. The zero value is ready. It is safe for several
// goroutines.
type UnderWay struct {
	mu   sync.Mutex
	runs map[string]int
}

// Of returns the number of a tenant's runs.
func (u *UnderWay) Of(key string) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.runs[key]
}

// add changes the count of a tenant. A nil receiver counts nothing.
func (u *UnderWay) add(key string, n int) {
	if u == nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.runs == nil {
		u.runs = map[string]int{}
	}
	u.runs[key] += n
	if u.runs[key] == 0 {
		delete(u.runs, key)
	}
}
