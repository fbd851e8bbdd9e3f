package queue

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// successLife is how long an ack shows that a worker is succeeding. Twice the job's running time is added, because long
// jobs are acked seldom.
const successLife = 30 * time.Second

// forKind returns the meter of a kind, and creates it if necessary. Kinds beyond [api.MaxKinds] share one meter.
func (u *meters) forKind(now journal.Instant, kind string) *meter {
	if m := u.kinds[kind]; m != nil {
		return m
	}
	if len(u.kinds) > api.MaxKinds && kind != api.OtherKinds {
		return u.forKind(now, api.OtherKinds)
	}
	m := newMeter(now, strings.Clone(kind))
	u.kinds[m.key] = m
	return m
}

// kindStats returns the figures of the kinds that have run under this leader, by recent worker time.
func (q *Queue) kindStats() (list []api.KindStat) {
	var all []*meter
	for kind, m := range q.usage.kinds { // sorted below
		if m.update(q.at); kind != "" {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, compareByRecentTime)
	total := q.usage.queue.read(q.at).RecentSeconds
	for _, m := range all {
		k := api.KindStat{
			Kind: m.key, Paused: q.locks.isPaused(m.key), Running: m.running, Started: m.Started, Ended: m.Ended, Failed: m.Failed,
			WorkerSeconds: m.WorkerSeconds,
		}
		if m.RecentEnded > 0 {
			k.FailureRate, k.MeanSeconds = m.RecentFailed/m.RecentEnded, m.RecentRunSeconds/m.RecentEnded
		}
		if total > 0 {
			k.Share = min(m.RecentSeconds/total, 1)
		}
		list = append(list, k)
	}
	return list
}

// Outcomes says how jobs like a given one have fared at all workers. It lets an agent tell bad jobs from a sick worker.
type Outcomes struct {
	// FailedInARow counts the failed attempts since the last ack, of the job's tenant or of its kind, whichever has more.
	FailedInARow int `json:"failed_in_a_row"`
	// SinceAck is the time within which both the tenant and the kind have had an ack. It is decades if one has had none.
	SinceAck time.Duration `json:"since_ack"`
	// Succeeding is true if a worker has recently acked any job of the queue, or if the leader is too new to know.
	Succeeding bool `json:"succeeding"`
}

// OutcomesOf returns how the jobs of the given tenant and those of the given kind have fared.
func (q *Queue) OutcomesOf(now time.Time, key, kind string) Outcomes {
	q.advance(now)
	o := Outcomes{Succeeding: q.at < q.usage.succeedsUntil}
	for _, m := range []*meter{q.usage.tenants[key], q.usage.kinds[kind]} {
		if m == nil {
			m = new(meter)
		}
		o.FailedInARow, o.SinceAck = max(o.FailedInARow, m.failedInARow), max(o.SinceAck, q.at.Sub(m.ackedAt))
	}
	return o
}
