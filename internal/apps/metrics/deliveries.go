package metrics

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// deliveryMetrics is the delivery.Observer that updates the counters and histograms of deliveries.
type deliveryMetrics struct {
	counts          *prometheus.CounterVec
	endings         *prometheus.CounterVec
	costs, isolated *prometheus.CounterVec
	waits           *prometheus.HistogramVec
	picks           *prometheus.HistogramVec
	works           *prometheus.HistogramVec
	noisy           atomic.Pointer[noisyKeys] // according to the last sample

	cache sync.Map // maps queueLevel to *series
	kinds sync.Map // maps a queue's name to *kindCounters
}

// queueLevel identifies one priority level of a queue.
type queueLevel struct {
	queue string
	level int
}

// series caches the labelled counters and histograms for one priority level of a queue. Only the counter of delivered
// jobs is specific to the level. The others are shared by all levels of the queue.
type series struct {
	cost, suspect, alone prometheus.Counter
	delivered            prometheus.Counter
	endings              [delivery.Revoked + 1]prometheus.Counter
	quiet, noisy         prometheus.Observer
	pick, work           prometheus.Observer
	kinds                *kindCounters
}

// seriesFor returns the counters and histograms for a queue's priority level. It creates them on first use.
func (d *deliveryMetrics) seriesFor(p queueLevel) *series {
	if s, ok := d.cache.Load(p); ok {
		return s.(*series)
	}
	kinds, _ := d.kinds.LoadOrStore(p.queue, &kindCounters{totals: map[string]*kindTotals{}})
	s := &series{
		kinds:     kinds.(*kindCounters),
		delivered: d.counts.WithLabelValues(p.queue, strconv.Itoa(p.level)),
		cost:      d.costs.WithLabelValues(p.queue),
		suspect:   d.isolated.WithLabelValues(p.queue, "suspect"),
		alone:     d.isolated.WithLabelValues(p.queue, "alone"),
		quiet:     d.waits.WithLabelValues(p.queue, "quiet"),
		noisy:     d.waits.WithLabelValues(p.queue, "noisy"),
		pick:      d.picks.WithLabelValues(p.queue),
		work:      d.works.WithLabelValues(p.queue),
	}
	for how := delivery.Acked; how <= delivery.Revoked; how++ {
		s.endings[how] = d.endings.WithLabelValues(p.queue, how.String())
	}
	first, _ := d.cache.LoadOrStore(p, s)
	return first.(*series)
}

// Handed counts jobs that were just delivered, and their declared cost. It also records how long it took to fetch each
// job and, for a first run, how long the job waited in its queue.
func (d *deliveryMetrics) Handed(ds []delivery.Delivery) {
	now := time.Now()
	noisy := d.noisy.Load()
	var last queueLevel
	var s *series
	for i := range ds {
		m := ds[i].Message
		if p := (queueLevel{m.Queue, m.Level}); s == nil || p != last {
			s, last = d.seriesFor(p), p
		}
		s.delivered.Inc()
		s.cost.Add(float64(m.DeclaredCost()))
		switch {
		case m.Job == nil:
		case m.Job.Isolation() == journal.Suspect:
			s.suspect.Inc()
		case m.Job.Isolation() == journal.Alone:
			s.alone.Inc()
		}
		if !m.Asked.IsZero() {
			s.pick.Observe(now.Sub(m.Asked).Seconds())
		}
		if !m.IsFirstRun() {
			continue // its wait would include a backoff or snooze
		}
		waited := max(now.Sub(m.EnqueuedAt), 0).Seconds()
		if noisy.has(m.Queue, m.Key) {
			s.noisy.Observe(waited)
		} else {
			s.quiet.Observe(waited)
		}
	}
}

// Ended counts a finished delivery by its result, and records how long it lasted.
func (d *deliveryMetrics) Ended(m *broker.Message, how delivery.Result, took delivery.Took) {
	s := d.seriesFor(queueLevel{m.Queue, m.Level})
	s.endings[how].Inc()
	s.work.Observe(took.Held.Seconds())
	if m.Kind != "" {
		s.kinds.add(m.Kind, how, took.Held)
	}
}

// noisyKeys maps each queue name to the set of its noisy tenants' keys. It is immutable once stored.
type noisyKeys map[string]map[string]bool

func (n *noisyKeys) has(queue, key string) bool { return n != nil && (*n)[queue][key] }
