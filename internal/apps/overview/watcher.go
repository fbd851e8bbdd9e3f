package overview

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// Interval is how long a cached overview is reused. It is extended if overviews are slow to build, so that building
	// them takes at most a quarter of the time.
	Interval   = 500 * time.Millisecond
	idleFactor = 3
	// Linger is how long the Ledger keeps noting weights after the last request to the Watcher.
	Linger = 2 * time.Minute

	overviewTimeout = 8 * time.Second // for all queues together
	queueTimeout    = 3 * time.Second // for one queue
	// scrapeTimeout is how long a metrics scrape waits for new samples.
	scrapeTimeout = 2 * time.Second
)

// Source provides the agent's data to a Watcher. It is safe for concurrent use.
type Source interface {
	// Status returns the agent's status, without querying a server.
	Status() *api.AgentStatus
	// Definitions returns the current settings of all queues.
	Definitions() []config.Queue
	// Pulse returns the last known summary of a queue's activity, without querying a server.
	Pulse(queue string) queue.Pulse
	// Queue fetches a queue's status, with at most keys tenants.
	Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error)
	// FixedWeight returns the weight that is set for a tenant. set is false if the tenant has none.
	FixedWeight(def config.Queue, key string) (weight float64, set bool)
	// Oldest fetches the age of a tenant's oldest waiting job, in seconds. It returns -1 if no job is waiting.
	Oldest(ctx context.Context, queue, key string) (float64, error)
	// Latest fetches at most the given number of a queue's most recent dead letters, the newest first.
	Latest(ctx context.Context, queue string, most int) ([]api.DeadLetter, error)
	// VisitRetries calls visit with the priority level and the tenant of each framework's retry among a queue's delayed jobs.
	VisitRetries(ctx context.Context, def config.Queue, visit func(level int, key string)) error
}

// Sample is a snapshot of one queue's job counts, for the metrics.
type Sample struct {
	*api.QueueStatus
	At           time.Time
	Failed       bool            // the last refresh failed, so the values are stale
	NoisyTenants int             // the number of noisy tenants, including outsized ones
	NoisyWaiting uint64          // the waiting jobs of those tenants
	Noisy        map[string]bool // the keys of those tenants
}

// Watcher builds overviews and samples on demand, and caches them. It is safe for concurrent use.
type Watcher struct {
	source Source
	ledger *Ledger
	ctx    context.Context // ends with Stop
	cancel context.CancelFunc
	past   history
	idle   *time.Timer // disables the ledger after Linger without requests
	// samples caches the latest samples, for a scrape that cannot wait for newer ones.
	samples atomic.Pointer[[]Sample]

	sem       chan struct{} // a lock with capacity 1, which guards the fields below
	collector collector
	last      *Snapshot // the cached overview for viewers, or nil
}

// NewWatcher returns a Watcher that stays idle until its first request. The ledger must not be shared with another
// Watcher.
func NewWatcher(source Source, ledger *Ledger) *Watcher {
	w := &Watcher{source: source, ledger: ledger, sem: make(chan struct{}, 1), idle: time.AfterFunc(Linger, func() { ledger.setEnabled(false) })}
	w.past.queues = map[string]*timeline{}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// Overview returns the cached overview, or builds a new one if the cached one is too old. All callers share the result,
// and must not modify it.
func (w *Watcher) Overview(ctx context.Context) (*api.Overview, error) {
	s, err := w.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	return s.Overview, nil
}

// Snapshot is like [Watcher.Overview], and adds what the dashboard's headline needs.
func (w *Watcher) Snapshot(ctx context.Context) (*Snapshot, error) {
	if err := w.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.release()
	if w.last == nil || time.Since(w.last.At) > max(Interval, time.Duration((1+idleFactor)*w.last.TookSeconds*float64(time.Second))) {
		w.last = w.collector.collect(w.ctx, w.source, w.ledger, true)
	}
	return w.last, nil
}

// Tenant returns a tenant's figures as of the last refresh, even if the overview has no row for it. It returns nil for
// a tenant that is neither among the largest nor among the busiest of its queue.
func (w *Watcher) Tenant(ctx context.Context, queue, key string) (*api.TenantOverview, error) {
	if err := w.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.release()
	if r := w.collector.queues[queue]; r != nil {
		if row, known := r.trend.rows[key]; known {
			row.DelayedRetries = r.retries.byKey[key]
			return &row, nil
		}
	}
	return nil, nil
}

// Samples returns the job counts of all queues, for the metrics. If refreshing them takes longer than two seconds, it
// returns the previous samples. It omits queues that have never been queried successfully.
func (w *Watcher) Samples() []Sample {
	done := make(chan struct{})
	go func() { // may outlive this call; ends with w.ctx at the latest
		defer close(done)
		if w.acquire(w.ctx) != nil {
			return
		}
		defer w.release()
		if time.Since(w.collector.last) > Interval {
			w.collector.collect(w.ctx, w.source, w.ledger, false)
		}
		var list []Sample
		for _, r := range w.collector.queues { // order does not matter
			if r.sample.QueueStatus != nil {
				list = append(list, r.sample)
			}
		}
		w.samples.Store(&list)
	}()
	select {
	case <-done:
	case <-time.After(scrapeTimeout):
	}
	if last := w.samples.Load(); last != nil {
		return *last
	}
	return nil
}

// acquire takes the Watcher's lock, or returns an error if ctx ends or the Watcher has stopped. It also keeps the
// ledger switched on for the duration Linger from now. If the ledger was off, the cached state is
// outdated, and acquire discards it.
func (w *Watcher) acquire(ctx context.Context) error {
	select {
	case w.sem <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := w.ctx.Err(); err != nil {
		w.release()
		return err
	}
	if w.idle.Reset(Linger); !w.ledger.on.Load() {
		w.ledger.setEnabled(true)
		w.collector, w.last = collector{queues: map[string]*queueState{}}, nil
	}
	return nil
}

func (w *Watcher) release() { <-w.sem }

// Stop cancels any refresh in progress, and waits for it to end. It can be called more than once.
func (w *Watcher) Stop() {
	w.cancel()
	w.sem <- struct{}{}
	w.idle.Stop()
	w.release()
}
