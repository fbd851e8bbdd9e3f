package bench

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// measureQueue measures how many jobs per second the handlers finish through the agents of case c. It returns ErrCount
// if the number of jobs left in the queue shows that some were lost or duplicated.
func (b *bench) measureQueue(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		measure := func(ctx context.Context) (err error) {
			r, err = b.measureRate(ctx, c, func(ctx context.Context, done func()) error { return c.work(ctx, apps, done) })
			return err
		}
		if c.publishDuringWork {
			err = b.whilePublishing(ctx, apps[0], c, measure)
		} else if err = b.publish(ctx, apps[0], c, b.Messages); err == nil {
			err = measure(ctx)
		}
		if err != nil {
			return err
		}
		return checkLeft(ctx, apps[0], c.flood+b.Messages-r.N)
	})
	return r, err
}

// checkLeft returns ErrCount unless the queue has want unfinished jobs.
func checkLeft(ctx context.Context, app *client.Client, want int) error {
	q, err := app.Queue(ctx, defaultName, 1)
	if err == nil && q.Waiting+q.InFlight != uint64(want) {
		return fmt.Errorf("%w: at the end, %d jobs are waiting and %d are in flight, but the total should be %d", ErrCount, q.Waiting, q.InFlight, want)
	}
	return err
}

// work runs the handlers of case c on the clients in apps until ctx ends. Each handler calls done for every job.
func (c Case) work(ctx context.Context, apps []*client.Client, done func()) error {
	n := cmp.Or(c.handlers, handlers)
	switch {
	case c.pull > 0:
		return runConcurrently(n, func(int) error { return pullLoop(ctx, apps[0], c.pull, done) })
	case c.leaderOnly:
		apps = apps[:1]
	case c.nonLeader:
		apps = apps[1:]
	}
	return runConcurrently(len(apps), func(i int) error {
		return apps[i].Work(ctx, defaultName, max(n/len(apps), 1), func(context.Context, *client.Message) error {
			done()
			return nil
		})
	})
}

// pullLoop pulls up to limit jobs at a time until ctx ends, and calls done for each job. Each pull also acknowledges
// the jobs of the previous pull.
func pullLoop(ctx context.Context, app *client.Client, limit int, done func()) error {
	var settle []api.Settlement
	for {
		got, err := app.Pull(ctx, client.PullRequest{Capsule: defaultName, Max: limit, Wait: time.Minute, Settle: settle})
		if ctx.Err() != nil {
			_, err = app.Settle(context.WithoutCancel(ctx), settle)
		}
		if ctx.Err() != nil || err != nil {
			return err
		}
		settle = settle[:0]
		for i := range got.Deliveries {
			settle = append(settle, api.Settlement{Token: got.Deliveries[i].Token, Result: api.Ack})
			done()
		}
	}
}

// publish stores n jobs in one batch request, spread over the tenants of case c. If c.flood is set, that many jobs of
// one extra tenant are stored first.
func (b *bench) publish(ctx context.Context, app *client.Client, c Case, n int) error {
	data := strings.Repeat("x", cmp.Or(c.payload, payloadSize))
	in, pipe := io.Pipe()
	out := bufio.NewWriterSize(pipe, chunkSize) // avoids a socket write for each line
	defer in.Close()
	go func() {
		for range c.flood {
			fmt.Fprintf(out, "{\"data\":\"%s\",\"priority\":0,\"key\":\"whale\"}\n", data)
		}
		levels := 3
		if c.flood > 0 {
			levels = 1 // use only the flooding tenant's level
		}
		for i := range n {
			more := ""
			if c.ids {
				more = fmt.Sprintf(`,"id":"order-%d"`, i)
			}
			if c.locks {
				more += fmt.Sprintf(`,"lock":"doc-%d"`, i)
			}
			fmt.Fprintf(out, "{\"data\":\"%s\",\"priority\":%d,\"key\":\"tenant-%d\"%s}\n", data, i%levels, i/levels%c.tenants, more)
		}
		_ = pipe.CloseWithError(out.Flush())
	}()
	return storeBatch(ctx, app, in, c.flood+n)
}

// storeBatch publishes the n jobs of in with one request, and fails unless all are stored.
func storeBatch(ctx context.Context, app *client.Client, in io.Reader, n int) error {
	confirmed := 0
	err := app.PublishBatch(ctx, defaultName, in, func(line client.BatchLine) error {
		if line.Result.Error != nil {
			return fmt.Errorf("bench: publish: %w", line.Result.Error)
		}
		confirmed++
		return nil
	})
	if err == nil && confirmed != n {
		return fmt.Errorf("%w: %d of %d were stored", ErrCount, confirmed, n)
	}
	return err
}
