// Package benchworker is the Go worker of "fairlead bench --apps" and "make peers". It runs as a process of its own, so
// that a benchmark can also build it with the client of an earlier release. It must therefore use only what every such
// client has.
//
// The workers in other languages, in integration/peers, talk to their benchmark in the same way:
//
//  1. The worker prints "ready", and begins to work when it has read a line.
//  2. A job's payload begins with the job's number and the microseconds that its handler sleeps, each followed by a space.
//  3. For each job, the worker prints the number, and the Unix microseconds at which the handler began and ended.
//  4. At the end of its input, the worker finishes its jobs and exits.
package benchworker

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/fairlead/fairlead/client"
)

// flushInterval is how often the reports are written. A write for each job would slow down empty handlers.
const flushInterval = 20 * time.Millisecond

// Run works on the capsule "default" until in ends, and writes its reports to out. The flags in args are -socket,
// -handlers and -output.
func Run(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("worker", flag.ContinueOnError)
	socket := flags.String("socket", "", "the agent's socket")
	handlers := flags.Int("handlers", 1, "how many jobs run at once")
	output := flags.Bool("output", false, "give each job a small output")
	prefetch := flags.Int("prefetch", 0, "how many further jobs it may hold for each handler")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(out, "ready"); err != nil {
		return err
	}
	input := bufio.NewReader(in)
	if _, err := input.ReadString('\n'); err != nil {
		return fmt.Errorf("the benchmark did not start the worker: %w", err)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, input)
		stop()
	}()
	r := &reports{out: bufio.NewWriter(out)}
	go r.keepFlushing(ctx)
	app := client.New(*socket)
	defer app.Close()
	err := app.Work(ctx, "default", *handlers, func(_ context.Context, m *client.Message) error { return handle(m, *output, r) }, client.Prefetch(*prefetch))
	return errors.Join(err, r.flush())
}

// handle sleeps for as long as the job's payload says, and reports the job.
func handle(m *client.Message, output bool, r *reports) error {
	began := time.Now()
	number, rest, _ := bytes.Cut(m.Data, []byte(" "))
	sleep, _, _ := bytes.Cut(rest, []byte(" "))
	micros, err := strconv.Atoi(string(sleep))
	if err != nil {
		return fmt.Errorf("the job is not one of a benchmark: %w", err)
	}
	time.Sleep(time.Duration(micros) * time.Microsecond)
	if output {
		err = m.SetOutput(map[string]string{"status": "sent", "receipt": string(number)})
	}
	r.add(number, began, time.Now())
	return err
}

// reports buffers the lines of the finished jobs. It is safe for concurrent use.
type reports struct {
	mu  sync.Mutex
	out *bufio.Writer // keeps its first error, which the last flush returns
}

func (r *reports) add(number []byte, began, ended time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, _ = fmt.Fprintf(r.out, "%s %d %d\n", number, began.UnixMicro(), ended.UnixMicro())
}

func (r *reports) flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.Flush()
}

func (r *reports) keepFlushing(ctx context.Context) {
	for ticks := time.Tick(flushInterval); ; {
		select {
		case <-ticks:
			_ = r.flush()
		case <-ctx.Done():
			return
		}
	}
}
