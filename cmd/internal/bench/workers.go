package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/client"
)

// Worker runs a worker of package benchworker, and returns when it has ended.
type Worker func(ctx context.Context, args []string, in io.Reader, out io.Writer) error

// jobRun is a worker's report of one job.
type jobRun struct {
	number       int
	began, ended time.Time
}

// workerPool is the running workers of one measurement.
type workerPool struct {
	jobs     int           // how many jobs the workers are to run
	inputs   []*os.File    // closing one stops its worker
	ready    chan struct{} // gets a value from each worker
	finished chan struct{} // closed once the workers have reported that many jobs
	ended    chan error    // gets a value from each worker
	reported atomic.Int64
	running  sync.WaitGroup
	runs     [][]jobRun // by worker; each is written by its worker's reader until running is done
}

// withWorkers starts the workers of case c, and calls body once all of them are ready. They work from when body calls
// begin. It then stops them, and returns each worker's reports. It fails unless the jobs 0 to jobs-1 ran exactly once.
func (b *bench) withWorkers(ctx context.Context, c Case, apps []*client.Client, jobs int, body func(*workerPool) error) ([][]jobRun, error) {
	n := c.app.workers
	p := &workerPool{jobs: jobs, ready: make(chan struct{}, n), finished: make(chan struct{}), ended: make(chan error, n), runs: make([][]jobRun, n)}
	worker := b.Worker
	if c.oldClient {
		worker = b.BaselineWorker
	}
	var err error
	for i := 0; i < n && err == nil; i++ {
		err = p.start(ctx, worker, []string{"-socket", apps[i%len(apps)].Socket(), "-handlers", strconv.Itoa(c.handlers), "-output=" + strconv.FormatBool(c.app.output)})
	}
	for i := 0; i < n && err == nil; i++ {
		err = p.await(ctx, p.ready)
	}
	if err == nil {
		err = body(p)
	}
	if err = errors.Join(err, p.stop()); err != nil {
		return nil, err
	}
	return p.runs, checkOnce(slices.Concat(p.runs...), jobs)
}

func (p *workerPool) start(ctx context.Context, worker Worker, args []string) error {
	in, input, err := os.Pipe() // unlike another reader, a file does not keep exec from returning when the worker dies
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	runs := &p.runs[len(p.inputs)]
	p.inputs = append(p.inputs, input)
	reports, out := io.Pipe()
	p.running.Go(func() {
		defer in.Close()
		_ = out.CloseWithError(worker(ctx, args, in, out))
	})
	p.running.Go(func() {
		defer reports.Close()
		p.ended <- p.read(reports, runs)
	})
	return nil
}

// read appends a worker's reports to runs until the worker ends.
func (p *workerPool) read(reports io.Reader, runs *[]jobRun) error {
	lines := bufio.NewScanner(reports)
	if lines.Scan() && lines.Text() == "ready" {
		p.ready <- struct{}{}
	}
	for lines.Scan() {
		var number int
		var began, ended int64
		if _, err := fmt.Sscan(lines.Text(), &number, &began, &ended); err != nil {
			return fmt.Errorf("bench: a worker printed %q: %w", lines.Text(), err)
		}
		*runs = append(*runs, jobRun{number, time.UnixMicro(began), time.UnixMicro(ended)})
		if p.reported.Add(1) == int64(p.jobs) {
			close(p.finished)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("bench: a worker failed: %w", err)
	}
	return nil
}

// begin lets the workers pull jobs.
func (p *workerPool) begin() {
	for _, input := range p.inputs {
		_, _ = input.WriteString("\n") // await reports a worker that has ended
	}
}

// await waits for event. It fails if a worker ends, or if no job is reported for stallTimeout.
func (p *workerPool) await(ctx context.Context, event <-chan struct{}) error {
	for {
		before := p.reported.Load()
		select {
		case <-event:
			return nil
		case err := <-p.ended:
			return errors.Join(errors.New("bench: a worker ended too early"), err)
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(stallTimeout):
			if p.reported.Load() == before {
				return fmt.Errorf("%w: %d of %d have run", ErrCount, before, p.jobs)
			}
		}
	}
}

func (p *workerPool) stop() (err error) {
	for _, input := range p.inputs {
		_ = input.Close()
	}
	p.running.Wait()
	for range len(p.ended) {
		err = errors.Join(err, <-p.ended)
	}
	return err
}

// checkOnce returns ErrCount unless runs has each of the jobs 0 to jobs-1 exactly once.
func checkOnce(runs []jobRun, jobs int) error {
	seen := map[int]bool{}
	for _, run := range runs {
		if run.number >= 0 && run.number < jobs {
			seen[run.number] = true
		}
	}
	if len(runs) != jobs || len(seen) != jobs {
		return fmt.Errorf("%w: of %d jobs, %d have run, %d times in all", ErrCount, jobs, len(seen), len(runs))
	}
	return nil
}
