package overview

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

const (
	// Only a listing of all delayed jobs finds the retries among them. The collector lists at most maxListedDelayed, and
	// keeps the result for retriesRefresh, or for refreshPerDelayed for each job if that is longer.
	maxListedDelayed  = 100_000
	retriesRefresh    = 2 * time.Second
	refreshPerDelayed = 50 * time.Microsecond
)

// delayedRetries counts the retries among a queue's delayed jobs. The zero value has none.
type delayedRetries struct {
	byLevel    map[int]uint64
	byKey      map[string]uint64
	validUntil time.Time
}

// refresh counts the retries again if the last count is too old. If that fails, it counts none, because the rest of the
// overview is still useful.
func (d *delayedRetries) refresh(ctx context.Context, source Source, def config.Queue, q *api.QueueOverview) {
	var delayed uint64
	for _, l := range q.LevelStats {
		delayed += l.Delayed - l.Retrying
	}
	if delayed == 0 || delayed > maxListedDelayed {
		*d = delayedRetries{}
		return
	}
	if time.Now().Before(d.validUntil) {
		return
	}
	*d = delayedRetries{byLevel: map[int]uint64{}, byKey: map[string]uint64{}}
	err := source.VisitRetries(ctx, def, func(level int, key string) {
		d.byLevel[level]++
		d.byKey[key]++
	})
	if err != nil {
		*d = delayedRetries{}
	}
	d.validUntil = time.Now().Add(max(retriesRefresh, time.Duration(delayed)*refreshPerDelayed))
}

// addTo writes the counts into a queue's overview. A level never shows more retries than it has delayed jobs by now.
func (d *delayedRetries) addTo(q *api.QueueOverview) {
	for i := range q.LevelStats {
		l := &q.LevelStats[i]
		l.DelayedRetries = min(d.byLevel[l.Priority], l.Delayed-l.Retrying)
	}
	for i := range q.Tenants {
		q.Tenants[i].DelayedRetries = d.byKey[q.Tenants[i].Key]
	}
}
