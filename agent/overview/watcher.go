package overview

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// Interval is how old an overview may be that is shown again. It grows with what one takes: that is a quarter of the time at most.
	Interval   = 500 * time.Millisecond
	idleFactor = 3
	// Linger is how long deliveries are counted after somebody has looked.
	Linger = 2 * time.Minute

	overviewTimeout = 8 * time.Second // for all queues
	queueTimeout    = 3 * time.Second // for one
	// scrapeTimeout is how long a scrape waits for new samples.
	scrapeTimeout = 2 * time.Second
)

// Source is the agent that is shown. Its methods are safe for several goroutines.
type Source interface {
	// Status answers without asking a server.
	Status() *api.AgentStatus
	// Definitions are those in force.
	Definitions() []config.Queue
	// Pulse is what a queue does, as far as is known without asking a server.
	Pulse(queue string) queue.Pulse
	// Queue asks what a queue holds, with at most keys tenants.
	Queue(ctx context.Context, name string, keys int) (*api.QueueStatus, error)
	// FixedWeight is what is set for a tenant, and whether anything is.
	FixedWeight(def config.Queue, key string) (weight float64, set bool)
	// Oldest asks how many seconds ago the oldest message that waits of a tenant was stored; -1 without one.
	Oldest(ctx context.Context, queue, key string) (float64, error)
	// Latest asks for the dead letters that died last, the last one first, at most most of them.
	Latest(ctx context.Context, queue string, most int) ([]api.DeadLetter, error)
}

// Sample counts the messages of a queue at a time, for the metrics.
type Sample struct {
	*api.QueueStatus
	At           time.Time
	Failed       bool            // it could not be looked at again
	NoisyTenants int             // that have messages
	NoisyWaiting uint64          // messages of theirs
	Noisy        map[string]bool // by key
}

// Watcher takes overviews for those who ask. It is safe for several goroutines.
type Watcher struct {
	source Source
	ledger *Ledger
	ctx    context.Context // ends with Stop
	cancel context.CancelFunc
	past   history
	idle   *time.Timer // ends the ledger's notes
	// samples are the last ones, for a scrape that cannot wait for newer ones.
	samples atomic.Pointer[[]Sample]

	sem       chan struct{} // has one place: who is in it owns the rest
	collector collector
	last      *api.Overview // for people; nil is none
}

// NewWatcher returns one that nobody looks through. The ledger's notes are for it alone.
func NewWatcher(source Source, ledger *Ledger) *Watcher {
	w := &Watcher{source: source, ledger: ledger, sem: make(chan struct{}, 1), idle: time.AfterFunc(Linger, func() { ledger.setEnabled(false) })}
	w.past.queues = map[string]*timeline{}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// Overview returns the last overview, or takes a new one when that is too old. It is the same for all who ask, who must not change it.
func (w *Watcher) Overview(ctx context.Context) (*api.Overview, error) {
	if err := w.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.release()
	if w.last == nil || time.Since(w.last.At) > max(Interval, time.Duration((1+idleFactor)*w.last.TookSeconds*float64(time.Second))) {
		w.last = w.collector.collect(w.ctx, w.source, w.ledger, true)
	}
	return w.last, nil
}

// Tenant returns a tenant's figures as of the last look, even if the overview has no row for it. It returns nil for a tenant that is
// neither among the largest nor among the busiest of its queue.
func (w *Watcher) Tenant(ctx context.Context, queue, key string) (*api.TenantOverview, error) {
	if err := w.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.release()
	if r := w.collector.queues[queue]; r != nil {
		if row, known := r.trend.rows[key]; known {
			return &row, nil
		}
	}
	return nil, nil
}

// Samples counts the messages of all queues, for the metrics. When that takes too long, it returns what was counted before. It leaves out
// queues that could never be looked at.
func (w *Watcher) Samples() []Sample {
	done := make(chan struct{})
	go func() { // ends with ctx
		defer close(done)
		if w.acquire(w.ctx) != nil {
			return
		}
		defer w.release()
		if time.Since(w.collector.last) > Interval {
			w.collector.collect(w.ctx, w.source, w.ledger, false)
		}
		var list []Sample
		for _, r := range w.collector.queues { // each is shown by itself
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

// acquire waits for the turn, and sees to it that deliveries are counted.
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

// Stop ends it and waits. It can be called twice.
func (w *Watcher) Stop() {
	w.cancel()
	w.sem <- struct{}{}
	w.idle.Stop()
	w.release()
}
