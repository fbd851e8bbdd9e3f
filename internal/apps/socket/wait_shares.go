package socket

import (
	"context"
	"sync"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/storage"
)

// waitShares counts the callers that wait for jobs, by tenant, for fair_share.storage. It is safe for concurrent use.
type waitShares struct {
	mu    sync.Mutex
	store storage.Store
	held  map[string]int64
}

func newWaitShares(limit int) *waitShares {
	return &waitShares{store: storage.Store{Limit: api.Amount{Count: int64(limit)}}, held: map[string]int64{}}
}

// isBusy reports whether so many callers wait that it is worth a lookup to learn a job's tenant.
func (w *waitShares) isBusy() bool {
	const divisor = 8
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.store.Used.Count >= w.store.Limit.Count/divisor
}

// add changes the number of a tenant's waits by n, unless that would add to a tenant at its share. A wait whose key is
// nil counts for no tenant.
func (w *waitShares) add(key *string, n int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if key != nil {
		if n > 0 && w.store.PressureOf(api.Amount{Count: w.held[*key]}) >= storage.AtShare {
			return false
		}
		if w.held[*key] += n; w.held[*key] == 0 {
			delete(w.held, *key)
		}
	}
	w.store.Used.Count += n
	return true
}

// admitWait counts a wait for a job. It returns false if the job's tenant has its share of such waits. Otherwise the
// caller must call release when the wait is over.
func (x *exchange) admitWait(ctx context.Context, shares *waitShares, w *api.JobWait) (release func(), ok bool) {
	key := w.Key
	switch {
	case !x.queue.FairShare.Storage:
		key = nil
	case key == nil && shares.isBusy():
		key = x.tenantOf(ctx, w)
	}
	return func() { shares.add(key, -1) }, shares.add(key, 1)
}

// tenantOf looks up the tenant of the job that w names. It returns nil after an error, which the wait then reports.
func (x *exchange) tenantOf(ctx context.Context, w *api.JobWait) *string {
	found := make(chan *string, 1)
	x.Admin.FollowJob(ctx, x.queue, w, 0, func(job *api.Job, _ error) {
		if job != nil {
			found <- new(job.Key)
		}
		close(found)
	})
	return <-found
}

// admitLongPoll counts a lookup that waits. If the job's tenant has its share of the connections for that, the lookup is
// treated as one at the limit. The caller must call release in any case.
func (x *exchange) admitLongPoll(ctx context.Context, w *api.JobWait) (release func(), overflow bool) {
	release, ok := x.admitWait(ctx, x.longPolls, w)
	if !ok {
		x.w.Header()["Connection"] = []string{"close"}
		return func() {}, true
	}
	return release, false
}
