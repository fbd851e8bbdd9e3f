package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/client"
)

// publishAsync measures JetStream's asynchronous publishing, up to the last confirmation.
func (b *bench) publishAsync(ctx context.Context, c Case) (r Result, err error) {
	err = b.withPlain(ctx, c, func(q plainQueue) (err error) {
		data, futures := make([]byte, payloadSize), make([]jetstream.PubAckFuture, b.Messages)
		began := time.Now()
		for i := range futures {
			if futures[i], err = q.js.PublishAsync(q.name, data, jetstream.WithStallWait(patience)); err != nil {
				return fmt.Errorf("bench: publish: %w", err)
			}
		}
		late := time.After(patience)
		for _, f := range futures {
			select {
			case <-f.Ok():
			case err := <-f.Err():
				return fmt.Errorf("bench: publish: %w", err)
			case <-late:
				return ErrCount
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		r = b.throughput(c, b.Messages, float64(b.Messages)/time.Since(began).Seconds())
		return nil
	})
	return r, err
}

// publishBatch measures one batch through the socket, up to the last confirmation.
func (b *bench) publishBatch(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		began := time.Now()
		if err := b.publish(ctx, apps[0], c, b.Messages); err != nil {
			return err
		}
		r = b.throughput(c, b.Messages, float64(b.Messages)/time.Since(began).Seconds())
		return nil
	})
	return r, err
}

// publishConcurrent measures single publishes through the socket. Each publisher awaits its answer before it sends the next job.
func (b *bench) publishConcurrent(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		data := make([]byte, payloadSize)
		began := time.Now()
		if err := together(publishers, func(first int) error {
			for i := first; i < b.Messages; i += publishers {
				m := client.Message{Data: data, Key: fmt.Sprint("tenant-", i%c.tenants)}
				if _, err := apps[0].Publish(ctx, name, m); err != nil {
					return fmt.Errorf("bench: publish: %w", err)
				}
			}
			return nil
		}); err != nil {
			return err
		}
		r = b.throughput(c, b.Messages, float64(b.Messages)/time.Since(began).Seconds())
		return nil
	})
	return r, err
}

// whilePublishing runs work beside the publisher of c. A publisher that fails ends the work.
func (b *bench) whilePublishing(ctx context.Context, app *client.Client, c Case, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return together(2, func(i int) error {
		if i == 0 {
			return work(ctx)
		}
		err := b.publish(ctx, app, c, b.Messages)
		if err != nil {
			cancel()
		}
		return err
	})
}
