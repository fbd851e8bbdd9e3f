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

// stallTimeout is how long a benchmark may go without progress before it fails. It is longer than JetStream needs to
// notice a lost request and redeliver. It is a variable so that tests can shorten it.
var stallTimeout = time.Minute

var (
	// ErrCount is returned when a case did not receive every job exactly once. Such a case has no result.
	ErrCount = errors.New("bench: some jobs were not delivered and finished exactly once")

	errDone = errors.New("bench: done")
)

// Options configures a benchmark run: the cases, the servers, and how to start processes.
type Options struct {
	URL string // an existing NATS server; "" makes the run start its own servers
	Dir string // an empty folder for sockets and servers
	// Start starts the fairlead binary with args as a separate process. The returned function stops that process.
	Start func(args ...string) (stop func(), err error)
	// StartBaseline is like Start, but runs the baseline binary. See [Options.WithBaseline].
	StartBaseline func(args ...string) (stop func(), err error)
	// StartServer is like Start, but is used for NATS servers. If SyncTime is set, it must run them under [SlowSyncs].
	StartServer func(args ...string) (stop func(), err error)
	RTT         time.Duration // delay added to each round trip to and between the run's own servers
	Disk                      // sync settings of the run's own servers

	InitFile       string // the file that init writes; AppCases use its queue
	Worker         Worker // runs a worker of AppCases
	BaselineWorker Worker // like Worker, but with the baseline's client; nil if there is none
	// WarmUp is how long each of AppCases waits after its agents are ready. Real agents need [LeaderWarmUp].
	WarmUp time.Duration

	Cases    []Case // what to measure; see Match
	Messages int    // jobs per case; at least 2
	// Samples is the number of single jobs, bursts or pulls that a case times. It must be at least 1. Messages also
	// limits the number of jobs and bursts.
	Samples int
	Rounds  int // how often each case is measured; at least 1

	Result   func(Result) error                 // called after each round of each case; an error ends the run
	Progress func(done, total int, what string) // called before each measurement, and once at the end
}

// bench holds the state of one benchmark run: its servers, and the latest results for computing ratios.
type bench struct {
	Options
	servers map[int]*servers   // keyed by cluster size
	rates   map[string]float64 // the latest rate of each case, by name
	medians map[string]float64 // the latest median time of each case, by name
	cpu     map[string]float64 // the latest CPU time per job of each case, by name
}

// Run measures every case in o.Cases, o.Rounds times. Each round runs all cases, so that noise on the machine affects
// them alike. Run deletes the streams that it created, even if it fails.
func Run(ctx context.Context, o Options) error {
	b := &bench{Options: o, servers: map[int]*servers{}, rates: map[string]float64{}, medians: map[string]float64{}, cpu: map[string]float64{}}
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

// measureRate runs work until it has called done b.Messages times, and returns the rate of those calls. It fails with
// ErrCount if done is not called for stallTimeout. Timing starts at the first call, because the setup can take seconds,
// for example to become the single active consumer.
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

// recordThroughput stores the rate of case c, in jobs per second, and returns it as a Result for n jobs. The result
// includes the ratios to the earlier cases that c is compared with.
func (b *bench) recordThroughput(c Case, n int, rate float64) Result {
	b.rates[c.Name] = rate
	return Result{Name: c.Name, N: n, Values: append([]Value{{1e9 / rate, "ns/op"}, {rate, "msg/s"}}, c.ratios(b.rates, rateRatio)...)}
}

// recordLatencies stores the median of the times in all, and returns a Result with their p50 and p99. The result
// includes the ratios of the median to the earlier cases that c is compared with.
func (b *bench) recordLatencies(c Case, all []time.Duration) Result {
	b.medians[c.Name] = percentile(all, 50)
	values := []Value{{b.medians[c.Name], "p50-ns"}, {percentile(all, 99), "p99-ns"}}
	return Result{Name: c.Name, N: len(all), Values: append(values, c.ratios(b.medians, timeRatio)...)}
}

// ratios divides c's value in figures by the values of c.compareWith, c.syncedWith and c's baseline case. It skips those
// that were not measured.
func (c Case) ratios(figures map[string]float64, unitPrefix string) []Value {
	var all []Value
	for _, other := range []string{c.compareWith, c.syncedWith, c.baselineName()} {
		if figures[other] > 0 {
			all = append(all, Value{figures[c.Name] / figures[other], unitPrefix + path.Base(other)})
		}
	}
	return all
}

// runConcurrently runs call(0) to call(n-1) concurrently, waits for them, and joins their errors. If n is 1, it makes
// the call directly, because starting a goroutine would add to the measured latency.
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
