package schedules

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

// Bucket is the part of the coordination bucket that this package uses. [bucket.Bucket] implements it.
type Bucket interface {
	Loaded() <-chan struct{}
	Get(key string) (bucket.Entry, bool)
	Put(ctx context.Context, key string, value []byte) (revision uint64, err error)
}

// Publisher publishes the jobs of configured schedules when they are due. Its fields must not change. It is safe for
// concurrent use.
type Publisher struct {
	Bucket Bucket
	// Publish stores a job of schedule s under the given id, and blocks until it is stored. Each call of Run makes one
	// such call at a time.
	Publish func(ctx context.Context, queue string, s config.Schedule, id string) error
	// Warn logs a warning that may repeat often.
	Warn func(text string, args ...any)
}

// Run publishes the jobs of a queue's schedules until ctx ends. definition must return the queue's current definition,
// or false while another agent leads the queue.
func (p *Publisher) Run(ctx context.Context, queue string, definition func() (config.Queue, bool)) {
	select {
	case <-p.Bucket.Loaded():
	case <-ctx.Done():
		return
	}
	turn := make(chan struct{}, 1)
	publish := func(ctx context.Context, def *config.Queue, s *recurring.Schedule, id string) error {
		i := slices.IndexFunc(def.Schedules, func(c config.Schedule) bool { return c.Name == s.Name })
		if i < 0 {
			return fmt.Errorf("schedule %s was just added, and the agent has not loaded it yet", s.Name)
		}
		turn <- struct{}{}
		defer func() { <-turn }()
		return p.Publish(ctx, def.Name, def.Schedules[i], id)
	}
	open := func() recurring.Source { return recurring.NewFile(p.Bucket, queue, p.Warn) }
	(&recurring.Runner{Definition: definition, Open: open, Publish: publish, Warn: p.Warn}).Run(ctx)
}

// Next returns a schedule's first time after t, or the zero time if none comes
// within five years. Both are in UTC.
func Next(s config.Schedule, t time.Time) time.Time { return timetable.TimesOf(s).Next(t) }
