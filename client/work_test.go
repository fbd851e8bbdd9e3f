package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

var silent = client.Logger(slog.New(slog.DiscardHandler))

// runningWorker is a call of Work that runs beside a test.
type runningWorker struct {
	t    *testing.T
	stop context.CancelFunc
	done chan error
}

func startWorker(t *testing.T, c *client.Client, concurrency int, handler client.Handler, options ...client.Option) *runningWorker {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	w := &runningWorker{t: t, stop: stop, done: make(chan error, 1)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.done <- c.Work(ctx, "default", concurrency, handler, append(options, silent)...)
	}()
	t.Cleanup(func() {
		stop()
		select {
		case <-ended:
		case <-time.After(30 * time.Second): // the test failed, and its handlers wait
		}
	})
	return w
}

// end stops the worker and waits for it.
func (w *runningWorker) end() error {
	w.t.Helper()
	w.stop()
	select {
	case err := <-w.done:
		return err
	case <-time.After(30 * time.Second):
		w.t.Fatal("the worker does not end")
		return nil
	}
}

func settled(a *clienttest.Agent, result api.Result) (found []api.Settlement) {
	for _, s := range a.Settled() {
		if s.Result == result {
			found = append(found, s)
		}
	}
	return found
}

func TestWhatAHandlerReturnsIsWhatBecomesOfItsMessage(t *testing.T) {
	fault := errors.New("no such order")
	for name, row := range map[string]struct {
		handler func() error
		want    api.Settlement
	}{
		"nil":            {func() error { return nil }, api.Settlement{Result: api.Ack}},
		"error":          {func() error { return fault }, api.Settlement{Result: api.Nack, Reason: "no such order"}},
		"reject":         {func() error { return client.Reject(fault) }, api.Settlement{Result: api.Reject, Reason: "no such order"}},
		"wrapped reject": {func() error { return fmt.Errorf("order 7: %w", client.Reject(fault)) }, api.Settlement{Result: api.Reject, Reason: "order 7: no such order"}},
		"bare reject":    {func() error { return client.Reject(nil) }, api.Settlement{Result: api.Reject, Reason: "rejected"}},
		"retry after":    {func() error { return client.RetryAfter(time.Minute, fault) }, api.Settlement{Result: api.Nack, Reason: "no such order", Delay: "1m0s"}},
		"retry at once":  {func() error { return client.RetryAfter(-time.Second, nil) }, api.Settlement{Result: api.Nack, Reason: "to be tried again after 0s", Delay: "0s"}},
		"retry never":    {func() error { return client.RetryAfter(1<<62, fault) }, api.Settlement{Result: api.Nack, Reason: "no such order", Delay: "87696h0m0s"}},
		"long reason":    {func() error { return errors.New(strings.Repeat("é", 9999)) }, api.Settlement{Result: api.Nack, Reason: strings.Repeat("é", 2048)}},
		"panic":          {func() error { panic("oops") }, api.Settlement{Result: api.Nack, Reason: "panic: oops"}},
		"exit":           {func() error { runtime.Goexit(); return nil }, api.Settlement{Result: api.Nack, Reason: "the handler ended its goroutine"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := clienttest.New(t)
			c, _ := connect(t, a)
			a.Put(0, "acme", "x")
			startWorker(t, c, 1, func(context.Context, *client.Message) error { return row.handler() })
			a.Await(t, "the result", func() bool { return len(a.Settled()) > 0 })
			got := a.Settled()[0]
			got.Token = ""
			var frames string
			got.Reason, frames, _ = strings.Cut(got.Reason, "\n")
			if strings.Contains(frames, "work_test.go") != (name == "panic") {
				t.Errorf("the reason has the frames %q", frames)
			}
			if got != row.want {
				t.Errorf("got %+v, want %+v", got, row.want)
			}
		})
	}
}

func TestAHandlerGetsAllThatWasPublished(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	t.Setenv("FAIRLEAD_SOCKET", "unix://"+a.Socket)
	if _, err := client.Publish(ctx, "default", client.Message{
		Data: []byte{0, 255}, Key: "acme", Priority: "low", ID: "i", ContentType: "image/png", Headers: map[string]string{"X-Region": "eu"},
	}); err != nil {
		t.Fatal(err)
	}
	got := make(chan client.Message, 1)
	startWorker(t, c, 1, func(_ context.Context, m *client.Message) error { got <- *m; return nil })
	m := <-got
	if string(m.Data) != "\x00\xff" || m.Key != "acme" || m.Priority != "2" || m.ID != "i" || m.ContentType != "image/png" ||
		m.Headers["x-region"] != "eu" || m.Queue != "default" || m.Seq != 1 || m.Attempt != 1 || m.Token == "" || m.EnqueuedAt.IsZero() {
		t.Errorf("got %+v", m)
	}
}

// It takes no more than it has free handlers, and what is done is told although others still run and nothing else waits.
func TestNothingWaitsForASlowMessage(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	for range 5 {
		a.Put(0, "k", "slow")
	}
	gate := make(chan struct{})
	startWorker(t, c, 3, func(_ context.Context, m *client.Message) error {
		if string(m.Data) == "slow" {
			<-gate
		}
		return nil
	})
	a.Await(t, "three in hand", func() bool { _, inFlight := a.Waiting(); return inFlight == 3 })
	gate <- struct{}{}
	a.Await(t, "the first result, and one more in hand", func() bool { return len(a.Settled()) == 1 })
	if waiting, inFlight := a.Waiting(); waiting+inFlight != 4 || inFlight > 3 {
		t.Errorf("%d wait and %d are in flight", waiting, inFlight)
	}
	gate <- struct{}{}
	gate <- struct{}{}
	a.Await(t, "three results", func() bool { return len(a.Settled()) == 3 })
	for range 10 {
		a.Put(0, "k", "quick")
	}
	a.Await(t, "the quick ones beside two slow ones", func() bool { return len(a.Settled()) == 13 })
	close(gate)
	a.Await(t, "all", func() bool { return len(a.Settled()) == 15 })
}

// Quick handlers share goroutines. That keeps nothing from running at the same time, also not after a handler that ended its goroutine.
func TestAllHandlersRunAtOnce(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	const messages = 64
	for range messages {
		a.Put(0, "k", "x")
	}
	var slow atomic.Int32
	together := make(chan struct{})
	startWorker(t, c, messages, func(_ context.Context, m *client.Message) error {
		switch {
		case m.Seq%4 == 0 && m.Attempt == 1:
			runtime.Goexit()
		case m.Seq%2 == 1:
			if slow.Add(1) == messages/2 {
				close(together)
			}
			<-together
		}
		return nil
	})
	a.Await(t, "all", func() bool { return len(settled(a, api.Ack)) == messages })
}

func TestLeasesAreExtendedWhileHandlersRun(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	a.Put(0, "k", "x")
	gate := make(chan struct{})
	w := startWorker(t, c, 1, func(context.Context, *client.Message) error { <-gate; return nil }, client.Lease(60*time.Millisecond))
	a.Await(t, "three extensions", func() bool { return len(settled(a, api.Extend)) >= 3 })
	close(gate)
	a.Await(t, "the ack", func() bool { return len(settled(a, api.Ack)) == 1 })
	if err := w.end(); err != nil {
		t.Error(err)
	}
}

func TestARevokedHandlerIsTold(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	a.Put(0, "k", "x")
	tokens, causes := make(chan string, 1), make(chan error, 1)
	w := startWorker(t, c, 1, func(ctx context.Context, m *client.Message) error {
		tokens <- m.Token
		<-ctx.Done()
		causes <- context.Cause(ctx)
		return ctx.Err()
	})
	a.Revoke(<-tokens, "cancelled")
	if err := <-causes; !errors.Is(err, client.ErrRevoked) || !strings.Contains(err.Error(), "cancelled") {
		t.Errorf("the cause is %v", err)
	}
	if err := w.end(); err != nil || len(settled(a, api.Nack)) != 1 {
		t.Errorf("%v; told %+v, want the nack that frees the cancelled job's slot", err, a.Settled())
	}
}

func TestAStoppingWorkerAbandonsARevokedHandlerAndLogsItsStack(t *testing.T) {
	for _, reason := range []string{api.RevokedCancelled, api.RevokedExpired, "lease_lost"} {
		a := clienttest.New(t)
		c, _ := connect(t, a)
		a.Put(0, "k", "x")
		ctx, stop := context.WithCancel(t.Context())
		var log strings.Builder
		err := c.Work(ctx, "default", 1, func(ctx context.Context, m *client.Message) error {
			a.Revoke(m.Token, reason)
			<-ctx.Done()
			stop()
			<-t.Context().Done()
			return nil
		}, client.AbandonAfter(100*time.Millisecond), client.Logger(slog.New(slog.NewTextHandler(&log, nil))))
		if err != nil || !strings.Contains(log.String(), "abandoned") || !strings.Contains(log.String(), "work_test.go:") {
			t.Errorf("%s: Work returned %v, and logged %s", reason, err, &log)
		}
	}
}

func TestWhatWasNotHeardIsToldAgain(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	a.Deafen(3)
	a.Put(0, "k", "1")
	a.Put(0, "k", "2")
	w := startWorker(t, c, 2, func(context.Context, *client.Message) error { return nil })
	a.Await(t, "both to be settled", func() bool { waiting, inFlight := a.Waiting(); return waiting+inFlight == 0 })
	if err := w.end(); err != nil {
		t.Error(err)
	}
}

func TestAWorkerComesBackToAnAgentThatWasAway(t *testing.T) {
	socket := t.TempDir() + "/s"
	c := client.New(socket)
	defer c.Close()
	gate, runs := make(chan struct{}), make(chan struct{}, 9)
	w := startWorker(t, c, 2, func(context.Context, *client.Message) error {
		runs <- struct{}{}
		<-gate
		return nil
	})
	first, err := clienttest.Start(socket)
	if err != nil {
		t.Fatal(err)
	}
	first.Put(0, "k", "x")
	<-runs
	first.Stop()
	second, err := clienttest.Start(socket)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Stop()
	second.Await(t, "an extension of what still runs, at once", func() bool { return len(settled(second, api.Extend)) == 1 })
	second.Put(0, "k", "y")
	<-runs
	close(gate)
	second.Await(t, "the ack", func() bool { waiting, inFlight := second.Waiting(); return waiting+inFlight == 0 })
	if err := w.end(); err != nil || len(runs) > 0 {
		t.Errorf("%v after %d runs too many", err, len(runs))
	}
}

func TestTheEndOfTheContextLetsHandlersFinish(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	a.Put(0, "k", "1")
	started, gate := make(chan struct{}), make(chan struct{})
	w := startWorker(t, c, 2, func(ctx context.Context, _ *client.Message) error {
		close(started)
		<-gate
		return ctx.Err()
	})
	<-started
	w.stop()
	a.Put(0, "k", "2") // a pull may have been waiting for it
	select {
	case err := <-w.done:
		t.Fatalf("it ended before its handler: %v", err)
	default:
	}
	close(gate)
	if err := w.end(); err != nil {
		t.Error(err)
	}
	if n := len(settled(a, api.Ack)); n != 1 {
		t.Errorf("%d acks, want 1: the context of a handler does not end with the worker's", n)
	}
	a.Await(t, "the second message to be free", func() bool { waiting, inFlight := a.Waiting(); return waiting == 1 && inFlight == 0 })
}

// An answer that was on its way when the worker was stopped has messages that nobody else gets before their leases end.
func TestWhatIsOnItsWayIsNotLost(t *testing.T) {
	pulled, acked := make(chan struct{}), make(chan string, 1)
	c, _ := serve(t, func(rw http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.URL.Path == "/v1/session":
			_, _ = io.WriteString(rw, `{"session":"s"}`+"\n")
			_ = http.NewResponseController(rw).Flush()
			<-r.Context().Done()
		case strings.HasSuffix(r.URL.Path, "/stop"):
			rw.WriteHeader(http.StatusNoContent)
		case strings.HasSuffix(r.URL.Path, "/pull"):
			close(pulled)
			<-r.Context().Done() // the client has hung up
			meta := `{"token":"t","deadline":"2100-01-01T00:00:00Z"}`
			_, _ = rw.Write(frame(uint32(4+len(meta)), uint32(len(meta)), meta))
		default:
			acked <- string(body)
			_, _ = io.WriteString(rw, `{"results":[{"token":"t","status":"ok"}]}`)
		}
	})
	w := startWorker(t, c, 1, func(context.Context, *client.Message) error { return nil })
	<-pulled
	if err := w.end(); err != nil {
		t.Error(err)
	}
	if got, want := <-acked, `[{"token":"t","result":"ack"}]`; got != want {
		t.Errorf("told %s, want %s", got, want)
	}
}

func TestWorkEndsAfterSoManyMessages(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	for range 10 {
		a.Put(0, "k", "x")
	}
	if err := c.Work(ctx, "default", 4, func(context.Context, *client.Message) error { return nil }, client.Limit(6), silent); err != nil {
		t.Error(err)
	}
	if waiting, inFlight := a.Waiting(); waiting != 4 || inFlight != 0 {
		t.Errorf("%d wait and %d are in flight", waiting, inFlight)
	}
}

// A message that is tried again at once still waits, although the pull that told so may bring nothing.
func TestWorkEndsWhenNothingWaits(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	a.SettleLate = true
	for range 30 {
		a.Put(0, "k", "x")
	}
	if err := c.Work(ctx, "default", 40, func(_ context.Context, m *client.Message) error {
		if m.Attempt < 3 {
			return client.RetryAfter(0, nil)
		}
		return nil
	}, client.UntilEmpty(), silent); err != nil {
		t.Error(err)
	}
	if waiting, inFlight := a.Waiting(); waiting+inFlight > 0 {
		t.Errorf("%d wait and %d are in flight", waiting, inFlight)
	}
}

// An agent that needs long to look has not said that nothing waits.
func TestASlowAgentIsNotAnEmptyOne(t *testing.T) {
	a := clienttest.New(t)
	a.Slow = time.Second
	c, ctx := connect(t, a)
	a.Put(0, "k", "x")
	if err := c.Work(ctx, "default", 1, func(context.Context, *client.Message) error { return nil }, client.UntilEmpty(), silent); err != nil {
		t.Error(err)
	}
	if waiting, inFlight := a.Waiting(); waiting+inFlight > 0 {
		t.Errorf("%d wait and %d are in flight", waiting, inFlight)
	}
}

// An agent that drains gives nothing, which does not say that nothing waits.
func TestADrainingAgentIsNotAnEmptyOne(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	a.Put(0, "k", "x")
	a.Drain()
	w := startWorker(t, c, 1, func(context.Context, *client.Message) error { return nil }, client.UntilEmpty())
	before := a.Requests()
	a.Await(t, "some pulls", func() bool { return a.Requests() > before+5 })
	select {
	case err := <-w.done:
		t.Errorf("it ended although a message waits: %v", err)
	default:
	}
}

func TestWorkEndsWithWhatNoWaitingMends(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	never := func(context.Context, *client.Message) error { return nil }
	answered := (*client.Error)(nil)
	if err := c.Work(ctx, "none", 1, never, silent); !errors.As(err, &answered) || answered.Code != api.CodeUnknownCapsule {
		t.Errorf("got %v, want unknown_capsule", err)
	}
	if err := c.Work(ctx, "default", 0, never); err == nil {
		t.Error("a concurrency of 0 is accepted")
	}
	t.Setenv("FAIRLEAD_SOCKET", "tcp://x")
	if err := client.Work(ctx, "default", 1, never); !errors.Is(err, client.ErrNotSocket) {
		t.Errorf("got %v, want ErrNotSocket", err)
	}
	if _, err := client.Publish(ctx, "default", client.Message{}); !errors.Is(err, client.ErrNotSocket) {
		t.Errorf("got %v, want ErrNotSocket", err)
	}
}
