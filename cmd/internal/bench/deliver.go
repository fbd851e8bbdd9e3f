package bench

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/client"
)

const (
	maxSingles = 500
	// pace is the time from a delivery to the next publish: long enough for the next pull to be waiting.
	pace = 3 * time.Millisecond
)

// deliver measures singles with publisher and handler at one agent, that of the queue's leader or another one.
func (b *bench) deliver(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		app := apps[0]
		if c.apart {
			app = apps[1]
		}
		r, err = b.singles(ctx, c, func(ctx context.Context, arrived func()) error {
			return app.Work(ctx, name, 1, func(context.Context, *client.Message) error { arrived(); return nil })
		}, func(ctx context.Context) error {
			_, err := app.Publish(ctx, name, client.Message{Data: make([]byte, payloadSize)})
			return err
		})
		return err
	})
	return r, err
}

// deliverPlain measures singles without an agent.
func (b *bench) deliverPlain(ctx context.Context, c Case) (r Result, err error) {
	err = b.withPlain(ctx, c, func(q plainQueue) error {
		r, err = b.singles(ctx, c, func(ctx context.Context, arrived func()) error { return q.work(ctx, 1, arrived, func() {}) }, q.publish)
		return err
	})
	return r, err
}

// settlingTrips is after how many round trips a handler is idle again: its ack is confirmed, and its next take has reached the leader.
const settlingTrips = 8

// singles measures the time from before a publish to the moment when an idle handler has the message.
func (b *bench) singles(ctx context.Context, c Case, work func(ctx context.Context, arrived func()) error, publish func(context.Context) error) (r Result, err error) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	arrived, ended := make(chan time.Time, 1), make(chan error, 1)
	go func() { ended <- work(ctx, func() { arrived <- time.Now() }) }()
	all := make([]time.Duration, min(maxSingles, b.Messages))
	for i := range all {
		time.Sleep(pace + settlingTrips*b.RTT)
		began := time.Now()
		if err := publish(ctx); err != nil {
			return r, err
		}
		select {
		case at := <-arrived:
			all[i] = at.Sub(began)
		case <-time.After(patience):
			return r, ErrCount
		}
	}
	done()
	return latencies(c, all), <-ended
}
