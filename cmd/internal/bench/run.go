package bench

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"time"
)

const (
	handlers    = 64
	publishers  = 64
	payloadSize = 256 // bytes
)

// stallTimeout is how long nothing may come while messages wait: longer than JetStream needs to notice a lost request, and to deliver
// again. It is a variable for tests.
var stallTimeout = time.Minute

var (
	// ErrCount is returned when a case did not see every message once. There is no figure then.
	ErrCount = errors.New("bench: some jobs were not delivered and finished exactly once")

	errDone = errors.New("bench: done")
)

// Options say what to measure, and with what.
type Options struct {
	URL string // of a NATS server; "": servers of this run, also with three replicas
	Dir string // an empty folder for sockets and servers
	// Start runs this program with arguments beside this process. The function returned ends it.
	Start func(args ...string) (stop func(), err error)
	// StartBaseline does the same with another binary; see WithBaseline.
	StartBaseline func(args ...string) (stop func(), err error)
	// StartServer does the same as Start, for the servers. With a SyncTime, it runs them under [SlowSyncs].
	StartServer func(args ...string) (stop func(), err error)
	RTT         time.Duration // added to each round trip to the servers of this run, and between them
	Disk                      // of the servers of this run

	Cases    []Case // what to measure; see Match
	Messages int    // of one case, 2 or more
	Samples  int    // how many single jobs, bursts or pulls a case times, 1 or more; Messages also limits the jobs and bursts
	Rounds   int    // how often each case is measured, 1 or more

	Result   func(Result) error                 // called with each round of each case; its error ends the run
	Progress func(done, total int, what string) // called before each, and once at the end
}

// bench is one run.
type bench struct {
	Options
	servers map[int]*servers   // by how many there are
	rates   map[string]float64 // of the cases measured last, by name
	medians map[string]float64 // likewise, of the cases that measure times
}

// Run measures the cases round by round, because machines are noisy. It removes what it made on the server, also
// when it fails.
func Run(ctx context.Context, o Options) error {
	b := &bench{Options: o, servers: map[int]*servers{}, rates: map[string]float64{}, medians: map[string]float64{}}
	defer func() {
		for _, s := range b.servers {
			s.stop()
		}
	}()
	total := o.Rounds * len(o.Cases)
	for i := range total {
		c := o.Cases[i%len(o.Cases)]
		o.Progress(i, total, c.Name)
		r, err := c.measure(b, ctx, c)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		if err := o.Result(r); err != nil {
			return err
		}
	}
	o.Progress(total, total, "done")
	return nil
}

// measureRate runs work until it has called done for b.Messages, or for none in a long time. The clock starts with the first one: to become
// the single active consumer, for instance, takes seconds.
func (b *bench) measureRate(ctx context.Context, c Case, work func(ctx context.Context, done func()) error) (Result, error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	stalled := time.AfterFunc(stallTimeout, func() { end(ErrCount) })
	defer stalled.Stop()
	var count atomic.Int64
	var first, last time.Time
	err := work(ctx, func() {
		stalled.Reset(stallTimeout)
		switch count.Add(1) {
		case 1:
			first = time.Now()
		case int64(b.Messages):
			last = time.Now()
			end(errDone)
		}
	})
	if cause := context.Cause(ctx); err == nil && !errors.Is(cause, errDone) {
		err = cause
	}
	if err != nil {
		return Result{}, err
	}
	return b.recordThroughput(c, int(count.Load()), float64(b.Messages-1)/max(last.Sub(first), 1).Seconds()), nil
}

// recordThroughput records the rate of c, and returns it with its ratios to earlier cases of the round.
func (b *bench) recordThroughput(c Case, n int, rate float64) Result {
	b.rates[c.Name] = rate
	return Result{Name: c.Name, N: n, Values: append([]Value{{1e9 / rate, "ns/op"}, {rate, "msg/s"}}, c.ratios(b.rates, rateRatio)...)}
}

// recordLatencies sums up the times that c has measured, with the ratios of their median to earlier cases of the round.
func (b *bench) recordLatencies(c Case, all []time.Duration) Result {
	b.medians[c.Name] = percentile(all, 50)
	values := []Value{{b.medians[c.Name], "p50-ns"}, {percentile(all, 99), "p99-ns"}}
	return Result{Name: c.Name, N: len(all), Values: append(values, c.ratios(b.medians, timeRatio)...)}
}

// ratios divides the figure of c by those of the case beside it and of its baseline, if they were measured.
func (c Case) ratios(figures map[string]float64, unitPrefix string) []Value {
	var all []Value
	for _, other := range []string{c.compareWith, c.Name + baselineSuffix} {
		if figures[other] > 0 {
			all = append(all, Value{figures[c.Name] / figures[other], unitPrefix + path.Base(other)})
		}
	}
	return all
}

// runConcurrently runs n calls at a time. A single call needs no goroutine, whose start would add to a measured latency.
func runConcurrently(n int, call func(i int) error) error {
	if n == 1 {
		return call(0)
	}
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = call(i) })
	}
	all.Wait()
	return errors.Join(errs...)
}
