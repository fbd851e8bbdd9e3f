package bench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/client"
)

// publishAsync measures the rate of plain JetStream's asynchronous publish, timed until the last message is confirmed.
func (b *bench) publishAsync(ctx context.Context, c Case) (r Result, err error) {
	err = b.withPlain(ctx, c, func(q plainQueue) (err error) {
		data, futures := make([]byte, payloadSize), make([]jetstream.PubAckFuture, b.Messages)
		began := time.Now()
		for i := range futures {
			if futures[i], err = q.js.PublishAsync(q.name, data, jetstream.WithStallWait(stallTimeout)); err != nil {
				return fmt.Errorf("bench: publish: %w", err)
			}
		}
		timeout := time.After(stallTimeout)
		for _, f := range futures {
			select {
			case <-f.Ok():
			case err := <-f.Err():
				return fmt.Errorf("bench: publish: %w", err)
			case <-timeout:
				return ErrCount
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		r = b.recordThroughput(c, b.Messages, float64(b.Messages)/time.Since(began).Seconds())
		return nil
	})
	return r, err
}

// measurePublishRate starts the agents of case c, and measures the rate at which send publishes n jobs. send must
// return only when all jobs are confirmed.
func (b *bench) measurePublishRate(ctx context.Context, c Case, n int, send func([]*client.Client) error) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		began := time.Now()
		if err := send(apps); err != nil {
			return err
		}
		r = b.recordThroughput(c, n, float64(n)/time.Since(began).Seconds())
		return nil
	})
	return r, err
}

// publishBatches measures the publish rate with batches of c.batch jobs, sent one request after another.
func (b *bench) publishBatches(ctx context.Context, c Case) (Result, error) {
	size := cmp.Or(c.batch, b.Messages)
	return b.measurePublishRate(ctx, c, b.Messages, func(apps []*client.Client) error {
		for left := b.Messages; left > 0; left -= size {
			if err := b.publish(ctx, apps[0], c, min(size, left)); err != nil {
				return err
			}
		}
		return nil
	})
}

// publishLarge measures the publish rate of one batch of large jobs.
func (b *bench) publishLarge(ctx context.Context, c Case) (Result, error) {
	n := max(b.Messages/10, 1)
	return b.measurePublishRate(ctx, c, n, func(apps []*client.Client) error { return b.publish(ctx, apps[0], c, n) })
}

// publishConcurrent measures the publish rate of 64 concurrent publishers that each send one job per request.
func (b *bench) publishConcurrent(ctx context.Context, c Case) (Result, error) {
	return b.publishSingles(ctx, c, b.Messages, publishers)
}

// publishFromFleet measures the total publish rate of several agents, which have c.callers publishers each.
func (b *bench) publishFromFleet(ctx context.Context, c Case) (Result, error) {
	return b.publishSingles(ctx, c, b.Messages, c.agents*c.callers)
}

// publishSerial measures the publish rate of a single publisher that sends one job per request.
func (b *bench) publishSerial(ctx context.Context, c Case) (Result, error) {
	return b.publishSingles(ctx, c, min(b.Samples, b.Messages), 1)
}

// publishSingles measures the rate at which the given number of callers publish n jobs in total, one job per request.
func (b *bench) publishSingles(ctx context.Context, c Case, n, callers int) (Result, error) {
	return b.measurePublishRate(ctx, c, n, func(apps []*client.Client) error { return c.sendSingles(ctx, apps, n, callers) })
}

// sendSingles lets the given number of callers publish n jobs in total. Each caller waits for the response before it sends
// its next job. The callers are spread evenly over apps.
func (c Case) sendSingles(ctx context.Context, apps []*client.Client, n, callers int) error {
	data := make([]byte, payloadSize)
	return runConcurrently(callers, func(first int) error {
		app := apps[first%len(apps)]
		for i := first; i < n; i += callers {
			m := client.Message{Data: data, Key: fmt.Sprint("tenant-", i%c.tenants)}
			if _, err := app.Publish(ctx, defaultName, m); err != nil {
				return fmt.Errorf("bench: publish: %w", err)
			}
		}
		return nil
	})
}

// whilePublishing calls work while it concurrently publishes the jobs of case c through app. If publishing fails, it
// cancels work's context.
func (b *bench) whilePublishing(ctx context.Context, app *client.Client, c Case, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return runConcurrently(2, func(i int) error {
		if i == 0 {
			return work(ctx)
		}
		var err error
		if c.callers > 0 {
			err = c.sendSingles(ctx, []*client.Client{app}, b.Messages, c.callers)
		} else {
			err = b.publish(ctx, app, c, b.Messages)
		}
		if err != nil {
			cancel()
		}
		return err
	})
}
