package recurring

import "sync"

// InFlight counts, for each tenant, the schedules that are being processed and might still publish a job. The zero
// value is ready to use. It is safe for concurrent use.
//
// A schedule is counted before it is read from storage. So once a tenant's schedules were deleted and its count has
// reached 0, those schedules will publish no more jobs.
type InFlight struct {
	mu   sync.Mutex
	runs map[string]int
}

// Of returns the number of schedule runs in flight for a tenant.
func (u *InFlight) Of(key string) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.runs[key]
}

// add adds n to a tenant's count. It does nothing on a nil receiver.
func (u *InFlight) add(key string, n int) {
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
