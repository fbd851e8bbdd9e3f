package overview

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// HistoryStep is the time between two moments of a queue's history, and HistoryLength how far that goes back.
	HistoryStep   = 30 * time.Second
	HistoryLength = time.Hour
	// pulseInterval is the time between the readings whose peaks make a moment.
	pulseInterval = 2 * time.Second
)

// history is what each queue did, the oldest moment first.
type history struct {
	mu     sync.Mutex
	queues map[string]*timeline
}

// timeline is the history of one queue.
type timeline struct {
	moments []api.Moment
	last    queue.Pulse   // at the last moment
	next    api.Moment    // the peaks since then
	elapsed time.Duration // how much of the next moment has been read
}

// Remember notes what all queues do, also while nobody looks, until ctx ends. It asks no server.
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

// History returns the last hour of all queues, as far as this agent has seen it.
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

func (t *timeline) record(now time.Time, p queue.Pulse) {
	m := &t.next
	m.Waiting = max(m.Waiting, p.Waiting)
	m.InFlight = max(m.InFlight, p.InFlight)
	m.Retrying = max(m.Retrying, p.Later)
	if t.elapsed += pulseInterval; t.elapsed < HistoryStep {
		return
	}
	if p.Started < t.last.Started || p.Failed < t.last.Failed {
		t.last = queue.Pulse{} // another agent leads the queue, and counts anew
	}
	m.At = now.UTC()
	if n := len(t.moments); n > 0 {
		elapsed := m.At.Sub(t.moments[n-1].At).Seconds()
		m.DeliveredPerSecond = ratio(float64(p.Started-t.last.Started), elapsed)
		m.FailedPerSecond = ratio(float64(p.Failed-t.last.Failed), elapsed)
	}
	list := append(t.moments, *m)
	*t = timeline{moments: list[max(len(list)-int(HistoryLength/HistoryStep), 0):], last: p}
}
