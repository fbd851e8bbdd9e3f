package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/client"
)

const (
	shortestJob = 5 * time.Millisecond
	longestJob  = 15 * time.Millisecond
	// idleInterval is the time between two publishes for idle handlers.
	idleInterval = 10 * time.Millisecond
	// warmUpDivisor gives the fraction of the jobs that is not timed, because the workers are still connecting.
	warmUpDivisor = 10
	// LeaderWarmUp exceeds the time in which a new leader hears all agents. Until then, each ack takes two writes in a row.
	LeaderWarmUp = 4 * time.Second
)

// withSettledAgents is like withAgents, but first waits until the queue's leader is no longer new.
func (b *bench) withSettledAgents(ctx context.Context, c Case, measure func(apps []*client.Client) error) error {
	return b.withAgents(ctx, c, func(apps []*client.Client) error {
		select {
		case <-time.After(b.WarmUp):
			return measure(apps)
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// appJob returns a job for a worker of package benchworker. A job takes the same time in every run.
func (c Case) appJob(number int) client.Message {
	var sleep time.Duration
	if c.app.varied {
		sleep = shortestJob + time.Duration(rand.NewPCG(1, uint64(number)).Uint64()%uint64(longestJob-shortestJob))
	}
	data := fmt.Appendf(nil, "%d %d ", number, sleep.Microseconds())
	data = append(data, bytes.Repeat([]byte("x"), max(c.app.payload, payloadSize)-len(data))...)
	return client.Message{Data: data, Key: fmt.Sprint("tenant-", number%c.tenants)}
}

// storeAppJobs publishes the jobs 0 to n-1 of case c.
func (c Case) storeAppJobs(ctx context.Context, app *client.Client, n int) error {
	var lines bytes.Buffer
	for i := range n {
		job := c.appJob(i)
		if err := job.WriteBatchLine(&lines); err != nil {
			return err
		}
	}
	return storeBatch(ctx, app, &lines, n)
}

// measureAppBacklog measures how many jobs per second the workers of case c finish, how long a slot is idle between two
// jobs, and the CPU time of a job.
func (b *bench) measureAppBacklog(ctx context.Context, c Case) (r Result, err error) {
	jobs := max(b.Messages/max(c.app.divisor, 1), 2)
	err = b.withSettledAgents(ctx, c, func(apps []*client.Client) error {
		if c.app.fullHistory {
			if err := b.fillHistory(ctx, c, apps[0]); err != nil {
				return err
			}
		}
		return c.app.hold.during(ctx, apps[0], func(checkHold func() error) error {
			if err := c.storeAppJobs(ctx, apps[0], jobs); err != nil {
				return err
			}
			var cpu time.Duration
			runs, err := b.withWorkers(ctx, c, apps, jobs, func(p *workerPool) error {
				before := childrenCPU()
				p.begin()
				if err := p.await(ctx, p.finished); err != nil {
					return err
				}
				cpu = childrenCPU() - before
				return checkHold()
			})
			if err != nil {
				return err
			}
			r = b.recordThroughput(c, jobs, startRate(slices.Concat(runs...)))
			if idle, ok := meanIdleTime(runs, c.handlers); ok {
				r.Values = append(r.Values, Value{float64(idle), "idle-ns"})
			}
			r.Values = append(r.Values, b.recordCPU(c, cpu/time.Duration(jobs))...)
			return checkLeft(ctx, apps[0], c.app.hold.jobs())
		})
	})
	return r, err
}

// fillHistory runs as many jobs as the history keeps. It uses the usual number of handlers, because the history is
// trimmed in the same batches in which it was written.
func (b *bench) fillHistory(ctx context.Context, c Case, app *client.Client) error {
	if err := c.storeAppJobs(ctx, app, b.historyJobs()); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	stalled := time.AfterFunc(stallTimeout, func() { end(ErrCount) })
	defer stalled.Stop()
	err := app.Work(ctx, defaultName, handlers, func(context.Context, *client.Message) error {
		stalled.Reset(stallTimeout)
		return nil
	}, client.Limit(b.historyJobs()))
	return errors.Join(err, context.Cause(ctx))
}

// measureIdleApp measures the time from the start of a publish to its handler. Jobs are published at a fixed rate,
// whether or not the earlier ones are confirmed.
func (b *bench) measureIdleApp(ctx context.Context, c Case) (r Result, err error) {
	samples := min(b.Samples, b.Messages)
	warmUp := samples/warmUpDivisor + 1
	sent := make([]time.Time, warmUp+samples)
	err = b.withSettledAgents(ctx, c, func(apps []*client.Client) error {
		var cpu time.Duration
		runs, err := b.withWorkers(ctx, c, apps, len(sent), func(p *workerPool) error {
			before := childrenCPU()
			p.begin()
			if err := c.publishSteadily(ctx, apps[0], sent); err != nil {
				return err
			}
			err := p.await(ctx, p.finished)
			cpu = childrenCPU() - before
			return err
		})
		if err != nil {
			return err
		}
		var waits []time.Duration
		for _, run := range slices.Concat(runs...) {
			if run.number >= warmUp {
				waits = append(waits, run.began.Sub(sent[run.number]))
			}
		}
		r = b.recordLatencies(c, waits)
		r.Values = append(r.Values, b.recordCPU(c, cpu/time.Duration(len(sent)))...)
		return checkLeft(ctx, apps[0], 0)
	})
	return r, err
}

// publishSteadily publishes a job every idleInterval, and writes the start of each publish into sent. It waits for the
// first job's confirmation, because the queue may not have a leader yet.
func (c Case) publishSteadily(ctx context.Context, app *client.Client, sent []time.Time) error {
	publishes, ctx := errgroup.WithContext(ctx)
	publish := func(i int) error {
		job := c.appJob(i)
		sent[i] = time.Now()
		_, err := app.Publish(ctx, defaultName, job)
		return err
	}
	if err := publish(0); err != nil {
		return err
	}
	ticks := time.Tick(idleInterval)
	for i := 1; i < len(sent) && ctx.Err() == nil; i++ {
		<-ticks
		publishes.Go(func() error { return publish(i) })
	}
	return publishes.Wait()
}

// startRate returns how many of at least two jobs started in a second, after the warm-up.
func startRate(runs []jobRun) float64 {
	slices.SortFunc(runs, func(a, b jobRun) int { return a.began.Compare(b.began) })
	runs = runs[len(runs)/warmUpDivisor:]
	return float64(len(runs)-1) / max(runs[len(runs)-1].began.Sub(runs[0].began), time.Microsecond).Seconds()
}

// meanIdleTime returns the mean time from the end of a job to the start of the next job in the same slot. Each start
// counts for the slot of its worker that has been free for longest. ok is false if no slot ran two jobs.
func meanIdleTime(byWorker [][]jobRun, slots int) (mean time.Duration, ok bool) {
	var total time.Duration
	gaps := 0
	for _, runs := range byWorker {
		var starts, ends []time.Time
		for _, run := range runs {
			starts, ends = append(starts, run.began), append(ends, run.ended)
		}
		slices.SortFunc(starts, time.Time.Compare)
		slices.SortFunc(ends, time.Time.Compare)
		for i := slots + len(runs)/warmUpDivisor; i < len(runs); i++ {
			total += starts[i].Sub(ends[i-slots])
			gaps++
		}
	}
	return total / time.Duration(max(gaps, 1)), gaps > 0
}
