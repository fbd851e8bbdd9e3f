package overview

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// HistoryStep is the time between two data points in a queue's history. HistoryLength is how far back the history
	// goes.
	HistoryStep   = 30 * time.Second
	HistoryLength = time.Hour
	// pulseInterval is the time between readings of a queue's activity. Each data point holds the peaks of several
	// readings.
	pulseInterval = 2 * time.Second
)

// history holds the recent activity of each queue, as a series of data points with the oldest first.
type history struct {
	mu     sync.Mutex
	queues map[string]*timeline
}

// timeline holds the data points of one queue, and accumulates the next one.
type timeline struct {
	moments []api.Moment
	last    queue.Pulse   // the reading from which the next rates count, normally that of the last data point
	lastAt  time.Time     // when last was read
	next    api.Moment    // the peaks since the last data point
	elapsed time.Duration // the time that next covers so far
}

// Remember periodically records the activity of all queues, which [Watcher.History] returns. It runs until ctx ends,
// even while nobody is viewing an overview. It uses only local data, and queries no server.
func (w *Watcher) Remember(ctx context.Context) {
	ticker := time.NewTicker(pulseInterval)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			w.past.record(now, w.source)
		case <-ctx.Done():
			return
		}
	}
}

// History returns each queue's data points for the last hour, or for as long as this agent has recorded them.
func (w *Watcher) History() map[string][]api.Moment {
	w.past.mu.Lock()
	defer w.past.mu.Unlock()
	all := make(map[string][]api.Moment, len(w.past.queues))
	for name, t := range w.past.queues {
		all[name] = append([]api.Moment{}, t.moments...)
	}
	return all
}

func (h *history) record(now time.Time, source Source) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, def := range source.Definitions() {
		if h.queues[def.Name] == nil {
			h.queues[def.Name] = &timeline{}
		}
		h.queues[def.Name].record(now, source.Pulse(def.Name))
	}
}

// record merges a reading into the next data point. Once that point covers HistoryStep, record computes its rates,
// appends it, and drops the points beyond HistoryLength.
func (t *timeline) record(now time.Time, p queue.Pulse) {
	if len(t.moments) == 0 && t.last.Started == 0 {
		// The first rates count from the first reading with deliveries. An earlier one may only mean that this agent had
		// not heard from the leader, whose counters can be high.
		t.last, t.lastAt = p, now
	}
	m := &t.next
	m.Waiting = max(m.Waiting, p.Waiting)
	m.InFlight = max(m.InFlight, p.InFlight)
	m.Retrying = max(m.Retrying, p.Later)
	if t.elapsed += pulseInterval; t.elapsed < HistoryStep {
		return
	}
	if p.Started < t.last.Started || p.Failed < t.last.Failed {
		t.last = queue.Pulse{} // a new leader has restarted the counters
	}
	m.At = now.UTC()
	elapsed := now.Sub(t.lastAt).Seconds()
	m.DeliveredPerSecond = ratio(float64(p.Started-t.last.Started), elapsed)
	m.FailedPerSecond = ratio(float64(p.Failed-t.last.Failed), elapsed)
	list := append(t.moments, *m)
	*t = timeline{moments: list[max(len(list)-int(HistoryLength/HistoryStep), 0):], last: p, lastAt: now}
}
