package overview

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/spare"
)

const (
	// MaxRows is the most tenants that an overview lists in all queues together, unless LeastRows requires more.
	MaxRows = 400
	// MostRows and LeastRows are the upper and lower limits on the rows for tenants in one queue. Between them, MaxRows
	// is divided by the number of queues.
	MostRows, LeastRows = 24, 3

	maxTenantsFetched   = 1000                   // tenants fetched per queue, those with the largest backlogs
	maxAgeReads         = 120                    // lookups of a tenant's oldest job, across all queues
	ageReadBudget       = 500 * time.Millisecond // per queue, so that a slow leader costs only some of the ages
	maxDeadLettersShown = 8                      // per queue
	deadRefresh         = 2 * time.Second        // the shortest interval between reads of dead letters
	deadRecheck         = 30 * time.Second       // the longest such interval
	maxProblems         = 3                      // errors listed in an overview; each queue can have one
)

// collector builds overviews. It keeps the state of each queue between them, to compute rates and trends.
type collector struct {
	last   time.Time // when the last overview was built; zero before the first
	queues map[string]*queueState
}

// queueState is the state that the collector keeps for one queue between overviews.
type queueState struct {
	trend        trend
	counters     counters
	resumes      resumes
	causes       Causes             // from the last successful refresh
	shown        *api.QueueOverview // from the last successful refresh
	sample       Sample             // from the last successful query
	dead         uint64             // the number of dead letters at the last refresh
	changed      bool               // that number has changed since latest was read
	latestReadAt time.Time          // when latest was read
	latest       []api.DeadLetter
	retries      delayedRetries
}

// collect builds an overview by querying each queue in turn. A queue that cannot be queried keeps its last known state.
// The viewers argument is false if only the metrics need the result. collect then skips the details that only people
// read: the ages of tenants' jobs, the latest dead letters and the delayed retries.
func (c *collector) collect(ctx context.Context, source Source, ledger *Ledger, viewers bool) *Snapshot {
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	now := time.Now()
	o := &api.Overview{At: now.UTC(), Status: source.Status(), Queues: []api.QueueOverview{}}
	c.last = now
	defs, weights, disconnected := source.Definitions(), ledger.drain(), !o.Status.Broker.Connected
	var failed []string
	causes := map[string]Causes{}
	for _, def := range defs {
		r := c.queues[def.Name]
		if r == nil {
			r = &queueState{}
			c.queues[def.Name] = r
		}
		if disconnected { // do not query: each queue would wait for its timeout
			r.markStale(def)
		} else if err := r.refresh(ctx, source, def, weights[def.Name], len(defs), viewers); err != nil {
			if errors.Is(err, context.DeadlineExceeded) {
				err = errors.New("JetStream did not answer in time")
			}
			failed = append(failed, fmt.Sprintf("queue %s: %v", def.Name, err))
			r.markStale(def)
		}
		o.Queues, causes[def.Name] = append(o.Queues, *r.shown), r.causes
	}
	if disconnected {
		failed = []string{"NATS cannot be reached: showing the last known state of the queues"}
	}
	if len(failed) > maxProblems {
		failed = append(failed[:maxProblems], "and more")
	}
	o.Problem = strings.Join(failed, "; ")
	o.TookSeconds = time.Since(now).Seconds()
	return &Snapshot{o, causes}
}

// markStale handles a queue that cannot be queried now. It keeps the queue's last overview, or creates an empty one. It
// also discards the queue's recent delivery statistics, so that the rates start over and omit the deliveries made while
// the queue could not be queried.
func (r *queueState) markStale(def config.Queue) {
	if r.trend, r.sample.Failed = (trend{}), true; r.shown != nil {
		return
	}
	unknown := api.TenantsOverview{OldestAgeSeconds: -1}
	r.shown = &api.QueueOverview{
		QueueSummary: api.QueueSummary{Name: def.Name, Levels: def.Levels, HeldBack: []api.HeldBack{}}, FairShare: def.FairShare.Enabled,
		LevelStats: []api.LevelOverview{}, Tenants: []api.TenantOverview{}, Latest: []api.DeadLetter{}, Quiet: unknown, Noisy: unknown, Rest: unknown,
	}
}

// refresh queries one queue, and updates its overview and its sample for the metrics. The weights are those of the jobs that this
// agent has delivered since the last refresh. The queues argument is the total number of queues, among which the limits on
// tenant rows and lookups are divided.
func (r *queueState) refresh(ctx context.Context, source Source, def config.Queue, weights jobWeights, queues int, viewers bool) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	status, err := source.Queue(ctx, def.Name, maxTenantsFetched)
	if err != nil {
		return err
	}
	p := r.counters.advance(status, time.Now())
	for key, g := range p.tenants { // order does not matter
		g.weight = weights[key]
		if weight, set := source.FixedWeight(def, key); set {
			g.weight = weight
		}
		p.tenants[key] = g
	}
	q := &api.QueueOverview{
		QueueSummary: status.QueueSummary, FairShare: def.FairShare.Enabled, OldestAgeSeconds: status.OldestAgeSeconds,
		LevelStats: []api.LevelOverview{}, Tenants: []api.TenantOverview{}, AsOf: p.at.UTC(), Warnings: status.Warnings,
		Leader: status.Leader,
	}
	q.Pause, q.PausedKinds = status.Controls.Paused, status.Controls.PausedKinds
	if q.FairShare {
		q.ShareBy = def.FairShare.Mode()
	}
	rows := min(max(MaxRows/queues, LeastRows), MostRows)
	noisy := r.trend.add(q, status, p, rows)
	r.resumes = r.resumes.advance(status.Kinds, p.at)
	others := addKinds(q, status, r.resumes, rows)
	if i := slices.IndexFunc(q.Tenants, func(t api.TenantOverview) bool { return t.Noisy }); i >= 0 {
		q.SlotRemedies = spare.Remedies(&def, q.Tenants[i].Plan)
	}
	r.sample = Sample{QueueStatus: status, At: p.at, NoisyTenants: r.trend.flagged.tenants, NoisyWaiting: r.trend.flagged.waiting, Noisy: noisy}
	if viewers {
		if err := addAges(ctx, source, q, max(maxAgeReads/queues, 1)); err != nil {
			return err
		}
		if err := r.addDead(ctx, source, q, p.at); err != nil {
			return err
		}
		r.retries.refresh(ctx, source, def, q)
		r.retries.addTo(q)
	}
	paused := status.Controls.PausedKeys
	r.shown, r.causes = q, Causes{OtherCulprits: others, PausedKeys: latestPauses(paused, LeastRows), PausedKeysTotal: len(paused)}
	return nil
}

// addAges fills in the age of each listed tenant's oldest waiting job. Each age takes one lookup, and the last argument
// limits the number of lookups. addAges alternates between both ends of the list, to cover both the largest and the
// smallest backlogs.
func addAges(ctx context.Context, source Source, q *api.QueueOverview, most int) error {
	began := time.Now()
	for i, n := 0, len(q.Tenants); i < n && most > 0 && time.Since(began) < ageReadBudget; i++ {
		at := i / 2
		if i%2 == 1 {
			at = n - 1 - i/2
		}
		t, class := &q.Tenants[at], &q.Quiet
		if t.Waiting+t.InFlight+t.Retrying == 0 {
			continue
		}
		if t.Noisy {
			class = &q.Noisy
		}
		age, err := source.Oldest(ctx, q.Name, t.Key)
		if err != nil {
			return err
		}
		t.OldestAgeSeconds = age
		if !t.Outsized && !t.Paused {
			class.OldestAgeSeconds = max(class.OldestAgeSeconds, age)
		}
		most--
	}
	return nil
}

// addDead adds the queue's latest dead letters to q, from a cache. It rereads them when their number has changed. It
// also rereads them periodically, because one dead letter can replace another without changing the number.
func (r *queueState) addDead(ctx context.Context, source Source, q *api.QueueOverview, at time.Time) error {
	r.dead, r.changed = q.Dead, r.changed || q.Dead != r.dead
	if age := at.Sub(r.latestReadAt); r.changed && age >= deadRefresh || q.Dead > 0 && age >= deadRecheck {
		latest, err := source.Latest(ctx, q.Name, maxDeadLettersShown)
		if err != nil {
			return err
		}
		r.changed, r.latestReadAt, r.latest = false, at, latest
	}
	q.Latest = append([]api.DeadLetter{}, r.latest...)
	return nil
}
