package bench

import (
	"cmp"
	"context"
	"time"

	"github.com/fairlead/fairlead/client"
)

const (
	// publishPause is the minimum time between a delivery and the next publish. It is long enough for the handler's
	// next pull to be waiting.
	publishPause = 3 * time.Millisecond
	// idleRoundTrips is the number of round trips until a handler is idle again after a delivery. By then its ack is
	// confirmed, and its next request for a job has reached the leader.
	idleRoundTrips = 8
	// idleWrites is the number of consecutive disk writes until a handler is idle again: one to the history, one to the
	// journal, and one that was already in progress.
	idleWrites = 3
)

// measureDelivery measures the latency from a publish to its handler, for single jobs or bursts. The publisher and the
// handler use the same agent, which is the queue's leader unless c.nonLeader is set.
func (b *bench) measureDelivery(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		app := apps[0]
		if c.nonLeader {
			app = apps[1]
		}
		r, err = b.timeDeliveries(ctx, c, func(ctx context.Context, arrived func()) error {
			return app.Work(ctx, defaultName, cmp.Or(c.handlers, 1), func(context.Context, *client.Message) error { arrived(); return nil })
		}, func(ctx context.Context) error {
			_, err := app.Publish(ctx, defaultName, client.Message{Data: make([]byte, payloadSize)})
			return err
		})
		return err
	})
	return r, err
}

// measurePlainDelivery measures the latency from a publish to its handler on a plain JetStream work queue, without an
// agent.
func (b *bench) measurePlainDelivery(ctx context.Context, c Case) (r Result, err error) {
	err = b.withPlain(ctx, c, func(q plainQueue) error {
		r, err = b.timeDeliveries(ctx, c, func(ctx context.Context, arrived func()) error { return q.work(ctx, 1, arrived, func() {}) }, q.publish)
		return err
	})
	return r, err
}

// timeUntilIdle returns how long the handlers of case c need to become idle after a delivery, given the simulated
// network and disk delays.
func (b *bench) timeUntilIdle(c Case) time.Duration {
	write := b.SyncTime
	if c.replicas > 1 {
		write = 2*b.SyncTime + b.RTT // the stream's leader syncs, sends the write to its followers, and waits for their sync
	}
	return publishPause + idleRoundTrips*b.RTT + idleWrites*write
}

// timeDeliveries measures the time from the start of a publish until an idle handler receives the job. work runs the
// handlers, and must call arrived for each job.
//
// The jobs of a burst are published concurrently in separate requests, and each is timed from the start of the burst.
// The first job or burst is a warm-up and is not counted, because it may have to wait for the queue to get a leader.
func (b *bench) timeDeliveries(ctx context.Context, c Case, work func(ctx context.Context, arrived func()) error, publish func(context.Context) error) (r Result, err error) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	burst := max(c.burst, 1)
	arrived, ended := make(chan time.Time, burst), make(chan error, 1)
	go func() { ended <- work(ctx, func() { arrived <- time.Now() }) }()
	var all []time.Duration
	for range 1 + min(b.Samples, b.Messages) {
		time.Sleep(b.timeUntilIdle(c))
		began := time.Now()
		if err := runConcurrently(burst, func(int) error { return publish(ctx) }); err != nil {
			return r, err
		}
		for range burst {
			select {
			case at := <-arrived:
				all = append(all, at.Sub(began))
			case <-time.After(stallTimeout):
				return r, ErrCount
			}
		}
	}
	done()
	return b.recordLatencies(c, all[burst:]), <-ended
}
