package metrics

import (
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/apps/overview"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/counters"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

const (
	// maxConcurrentScrapes limits the load that scrapers can cause.
	maxConcurrentScrapes = 4
	scrapeTimeout        = 10 * time.Second
)

// Source provides the agent's state for a scrape. Its methods are called only after the agent has started, and are safe
// for concurrent use. Except for Samples, they query no server.
type Source interface {
	Status() *api.AgentStatus
	// Ready returns nil if the agent is ready to serve, or else the reason why it is not.
	Ready() error
	// Book returns the counters of the delivery registry.
	Book() delivery.Stats
	// Definitions returns the current settings of all queues.
	Definitions() []config.Queue
	// Samples returns the job counts of all queues. It blocks for at most two seconds.
	Samples() []overview.Sample
	// Health returns the health of this agent's workers, by queue.
	Health() map[string]delivery.Health
	// Replicas returns the numbers of a queue's unhealthy replicas.
	Replicas(queue string) (down, behind int, known bool)
}

// Options configure a Metrics.
type Options struct {
	Source   Source
	Counters *counters.Counters
	// TopKeys is how many tenants of a queue each metric may name in its labels. 0 means none.
	TopKeys int
	Version string
	Queues  []config.Queue // the configured queues, whose counters start at 0 instead of being absent
	Logger  hclog.Logger
}

// Metrics collects the Prometheus metrics of one agent. It is also the delivery.Observer that counts deliveries. It is
// safe for concurrent use.
type Metrics struct {
	o Options
	deliveryMetrics
	published *prometheus.CounterVec
	reloads   *prometheus.CounterVec
	ticks     *prometheus.CounterVec
	failures  atomic.Uint64 // failed samples
}

// New returns the metrics for an agent that has not started yet. Events are counted from this call on.
func New(o Options) *Metrics {
	m := &Metrics{o: o, published: published.counters(), reloads: reloads.counters(), ticks: ticks.counters()}
	m.counts, m.endings = delivered.counters(), settled.counters()
	m.costs, m.isolated = costs.counters(), isolated.counters()
	m.waits, m.picks, m.works = wait.histograms(), picking.histograms(), working.histograms()
	for _, q := range o.Queues {
		m.AddQueue(q)
	}
	m.reloads.WithLabelValues("applied")
	m.reloads.WithLabelValues("refused")
	return m
}

// AddQueue starts a queue's counters at zero, so that their first increase shows in a rate.
func (m *Metrics) AddQueue(q config.Queue) {
	m.published.WithLabelValues(q.Name, "stored")
	for _, result := range []string{recurring.TickPublished, recurring.TickSkipped, recurring.TickFailed} {
		m.ticks.WithLabelValues(q.Name, result)
	}
	m.o.Counters.ExpectQueue(q.Name, q.Levels)
	for level := range q.Levels {
		m.seriesFor(queueLevel{q.Name, level})
	}
}

// Published counts a publish by its result. queue must be a configured queue, because publishers must not be able to
// create new label values.
func (m *Metrics) Published(queue string, r broker.Receipt, err error) {
	result := "stored"
	switch refusal, refused := errors.AsType[*api.Error](err); {
	case refused:
		result = string(refusal.Code)
	case err != nil:
		result = "failed"
	case r.Duplicate:
		result = "duplicate"
	case r.Delayed != "":
		result = "delayed"
	}
	m.published.WithLabelValues(queue, result).Inc()
}

// Ticked counts an attempt to publish a schedule's tick. The result is published, skipped or failed.
func (m *Metrics) Ticked(queue, result string) { m.ticks.WithLabelValues(queue, result).Inc() }

// Reloaded counts a reload of the configuration: as applied if err is nil, and otherwise as refused.
func (m *Metrics) Reloaded(err error) {
	result := "applied"
	if err != nil {
		result = "refused"
	}
	m.reloads.WithLabelValues(result).Inc()
}

// Handler returns the HTTP handler for Prometheus scrapes. Serve it only after the agent has started.
func (m *Metrics) Handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(m, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog:      m.o.Logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Warn}),
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxConcurrentScrapes, Timeout: scrapeTimeout,
	})
}
