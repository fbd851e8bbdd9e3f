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
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/broker/counters"
	"github.com/fairlead/fairlead/agent/delivery"
	"github.com/fairlead/fairlead/agent/overview"
	"github.com/fairlead/fairlead/config"
)

const (
	// maxConcurrentScrapes bounds the work that scrapers cause.
	maxConcurrentScrapes = 4
	scrapeTimeout        = 10 * time.Second
)

// Source is the agent whose numbers are shown. Its methods are called only when it has started, and are safe for several
// goroutines. They answer without asking a server.
type Source interface {
	Status() *api.AgentStatus
	// Ready is nil while the agent may be used.
	Ready() error
	// Book is what the book of deliveries counts.
	Book() delivery.Stats
	// Definitions are those in force.
	Definitions() []config.Queue
	// Samples counts the messages of all queues, and blocks for two seconds at most.
	Samples() []overview.Sample
}

// Options configure a Metrics.
type Options struct {
	Source   Source
	Health   func() map[string]delivery.Health // by queue; may be nil
	Counters *counters.Counters
	TopKeys  int // tenants of each queue that may be named; 0 is none
	Version  string
	Queues   []config.Queue // of the file, whose counters begin at 0 instead of being absent
	Logger   hclog.Logger
	// Replicas counts a queue's unhealthy replicas without asking a server. It may be nil.
	Replicas func(queue string) (down, behind int, known bool)
}

// Metrics are the numbers of one agent. It is the observer that counts deliveries, and safe for several goroutines.
type Metrics struct {
	o Options
	deliveryMetrics
	published *prometheus.CounterVec
	reloads   *prometheus.CounterVec
	failures  atomic.Uint64 // of samples
}

// New returns the metrics of an agent that is yet to be started. It counts from now on.
func New(o Options) *Metrics {
	m := &Metrics{o: o, published: published.counters(), reloads: reloads.counters()}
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
	m.o.Counters.ExpectQueue(q.Name, q.Levels)
	for level := range q.Levels {
		m.seriesFor(queueLevel{q.Name, level})
	}
}

// Published counts a publish to a queue of the file: whoever publishes must not be able to make labels.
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

// Reloaded counts a reload of the file that was applied, or refused with an error.
func (m *Metrics) Reloaded(err error) {
	result := "applied"
	if err != nil {
		result = "refused"
	}
	m.reloads.WithLabelValues(result).Inc()
}

// Handler answers scrapes, once the agent has started.
func (m *Metrics) Handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(m, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog:      m.o.Logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Warn}),
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxConcurrentScrapes, Timeout: scrapeTimeout,
	})
}
