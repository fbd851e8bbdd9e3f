package overview

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

const (
	// MaxRows is how many tenants an overview lists, in all queues together.
	MaxRows = 400
	// MostRows and LeastRows are how many tenants of one queue it lists, by how many queues there are.
	MostRows, LeastRows = 24, 3

	maxTenantsFetched   = 1000                   // tenants with the most waiting, which are looked at
	maxAgeReads         = 120                    // reads for ages, in all queues together
	ageReadBudget       = 500 * time.Millisecond // for those of one queue: a slow leader costs some ages, not the whole look
	maxDeadLettersShown = 8                      // dead letters of a queue
	deadRefresh         = 2 * time.Second        // at most so often, however fast messages die
	deadRecheck         = 30 * time.Second       // at least so often
	maxProblems         = 3                      // that are told; there can be one for each queue
)

// collector takes overviews, and remembers what one needs of those before it.
type collector struct {
	last   time.Time // zero before the first
	queues map[string]*queueState
}

// queueState is what is remembered of a queue.
type queueState struct {
	trend        trend
	counters     counters
	shown        *api.QueueOverview // the last time that it could be looked at
	sample       Sample             // the same
	dead         uint64             // dead letters, the same
	changed      bool               // their number has, since latest was read
	latestReadAt time.Time          // when that was
	latest       []api.DeadLetter
}

// collect takes an overview, queue by queue. Without viewers it leaves out the figures that only people read.
func (c *collector) collect(ctx context.Context, source Source, ledger *Ledger, viewers bool) *api.Overview {
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	now := time.Now()
	o := &api.Overview{At: now.UTC(), Status: source.Status(), Queues: []api.QueueOverview{}}
	c.last = now
	defs, notes, disconnected := source.Definitions(), ledger.drain(), !o.Status.Broker.Connected
	var failed []string
	for _, def := range defs {
		r := c.queues[def.Name]
		if r == nil {
			r = &queueState{}
			c.queues[def.Name] = r
		}
		if disconnected { // each queue would wait for its time to be over
			r.markStale(def)
		} else if err := r.refresh(ctx, source, def, notes[def.Name], len(defs), viewers); err != nil {
			if errors.Is(err, context.DeadlineExceeded) {
				err = errors.New("JetStream did not answer in time")
			}
			failed = append(failed, fmt.Sprintf("queue %s: %v", def.Name, err))
			r.markStale(def)
		}
		o.Queues = append(o.Queues, *r.shown)
	}
	if disconnected {
		failed = []string{"NATS cannot be reached: showing the last known state of the queues"}
	}
	if len(failed) > maxProblems {
		failed = append(failed[:maxProblems], "and more")
	}
	o.Problem = strings.Join(failed, "; ")
	o.TookSeconds = time.Since(now).Seconds()
	return o
}

// markStale shows a queue that cannot be looked at now as it was. What was delivered meanwhile is lost to the rates, which begin anew.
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

func (r *queueState) refresh(ctx context.Context, source Source, def config.Queue, p *period, queues int, viewers bool) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	status, err := source.Queue(ctx, def.Name, maxTenantsFetched)
	if err != nil {
		return err
	}
	if p == nil {
		p = newPeriod()
	}
	p.at = time.Now()
	p = r.counters.advance(status, p)
	for key, g := range p.tenants { // one by one
		if weight, set := source.FixedWeight(def, key); set {
			g.weight = weight
			p.tenants[key] = g
		}
	}
	q := &api.QueueOverview{
		QueueSummary: status.QueueSummary, FairShare: def.FairShare.Enabled, OldestAgeSeconds: status.OldestAgeSeconds,
		LevelStats: []api.LevelOverview{}, Tenants: []api.TenantOverview{}, AsOf: p.at.UTC(), Warnings: status.Warnings,
		Leader: status.Leader, Local: status.Usage == nil,
	}
	if q.FairShare {
		q.ShareBy = def.FairShare.Mode()
	}
	noisy := r.trend.add(q, status, p, min(max(MaxRows/queues, LeastRows), MostRows))
	r.sample = Sample{QueueStatus: status, At: p.at, NoisyTenants: r.trend.flagged.tenants, NoisyWaiting: r.trend.flagged.waiting, Noisy: noisy}
	if viewers {
		if err := addAges(ctx, source, q, max(maxAgeReads/queues, 1)); err != nil {
			return err
		}
		if err := r.addDead(ctx, source, q, p.at); err != nil {
			return err
		}
	}
	r.shown = q
	return nil
}

// addAges looks at the oldest message of up to most listed tenants, from both ends of the list: those with the most waiting,
// and those with the least.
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
		if !t.Outsized {
			class.OldestAgeSeconds = max(class.OldestAgeSeconds, age)
		}
		most--
	}
	return nil
}

// addDead adds the latest dead letters. They are read again when their number has changed, and now and then, because one can
// replace another between two looks.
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
