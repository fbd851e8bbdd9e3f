package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

// stepLog records the names of the steps whose functions have run.
type stepLog struct {
	mu    sync.Mutex
	names []string
}

// step runs a step whose value is its name.
func (l *stepLog) step(ctx context.Context, m *client.Message, name string) error {
	got, err := client.Step(ctx, m, name, func(context.Context) (string, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.names = append(l.names, name)
		return name, nil
	})
	if err == nil && got != name {
		return fmt.Errorf("step %s returned %q", name, got)
	}
	return err
}

// steps runs such steps in order, until one returns an error.
func (l *stepLog) steps(ctx context.Context, m *client.Message, names ...string) error {
	for _, name := range names {
		if err := l.step(ctx, m, name); err != nil {
			return err
		}
	}
	return nil
}

func (l *stepLog) expect(t *testing.T, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.names, want) {
		t.Errorf("these steps ran: %q, want %q", l.names, want)
	}
}

// runDeliveries runs n deliveries, one at a time, and returns their settlements.
func runDeliveries(t *testing.T, a *clienttest.Agent, n int, handler client.Handler, options ...client.Option) []api.Settlement {
	t.Helper()
	c, ctx := connect(t, a)
	if err := c.Work(ctx, "default", 1, handler, append(options, silent, client.Limit(n))...); err != nil {
		t.Fatal(err)
	}
	return a.Settled()
}

func agentWithJob(t *testing.T) *clienttest.Agent {
	t.Helper()
	a := clienttest.New(t)
	a.Put(0, "acme", "x")
	return a
}

// agentThatWantsTheSlot has one job, which gives way before the second step that it stores in a run.
func agentThatWantsTheSlot(t *testing.T) *clienttest.Agent {
	t.Helper()
	a := agentWithJob(t)
	a.GiveWay = func(api.Delivery) bool { return true }
	return a
}

func expectResults(t *testing.T, got []api.Settlement, want ...api.Result) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(s api.Settlement, r api.Result) bool { return s.Result == r }) {
		t.Fatalf("the settlements are %+v, want %v", got, want)
	}
}

func TestAJobResumesAfterAFailureAndASleep(t *testing.T) {
	var log stepLog
	got := runDeliveries(t, agentWithJob(t), 3, func(ctx context.Context, m *client.Message) error {
		if m.Attempt == 1 {
			return errors.Join(log.steps(ctx, m, "a/b", ".."), errors.New("as planned"))
		}
		if err := log.steps(ctx, m, "..", "new", "a/b"); err != nil { // new code may add and reorder steps
			return err
		}
		if err := client.Sleep(ctx, m, "nap", 24*time.Hour); err != nil {
			return err
		}
		return log.step(ctx, m, "last")
	})
	expectResults(t, got, api.Nack, api.Snooze, api.Ack)
	log.expect(t, "a/b", "..", "new", "last")
}

func TestStepsBelongToTheJobAndNotToItsID(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	for range 2 {
		if _, err := c.Publish(ctx, "default", client.Message{ID: "same", Dedup: client.DedupNone}); err != nil {
			t.Fatal(err)
		}
	}
	var log stepLog
	runDeliveries(t, a, 2, func(ctx context.Context, m *client.Message) error { return log.step(ctx, m, "a") })
	log.expect(t, "a", "a")
}

func TestAJobWithoutStepsAsksNothing(t *testing.T) {
	c, ctx, requests := stepMock(t, func(string, int) reply { return reply{} })
	if err := c.Work(ctx, "default", 1, func(context.Context, *client.Message) error { return nil }, silent, client.Limit(1)); err != nil {
		t.Fatal(err)
	}
	requests.expect(t)
}

func TestAPauseCannotBeSwallowed(t *testing.T) {
	for name, end := range map[string]func() error{
		"nil":     func() error { return nil },
		"error":   func() error { return errors.New("something else") },
		"reject":  func() error { return client.Reject(nil) },
		"a panic": func() error { panic("oops") },
	} {
		t.Run(name, func(t *testing.T) {
			var log stepLog
			swallow := func(next client.Handler) client.Handler {
				return func(ctx context.Context, m *client.Message) error {
					if err := next(ctx, m); !errors.Is(err, client.ErrPaused) {
						t.Errorf("the middleware saw %v", err)
					}
					return nil
				}
			}
			got := runDeliveries(t, agentWithJob(t), 1, func(ctx context.Context, m *client.Message) error {
				_ = client.Sleep(ctx, m, "nap", time.Hour)
				if err := log.step(ctx, m, "too early"); !errors.Is(err, client.ErrPaused) {
					t.Errorf("a step after a pause returned %v", err)
				}
				return end()
			}, client.Use(swallow))
			expectResults(t, got, api.Snooze)
			log.expect(t)
			if s := got[0]; s.Cost != nil || s.Pause != api.PauseSleep || !s.NoWork || !strings.Contains(s.Reason, `"nap"`) {
				t.Errorf("want a sleep without work or cost, and the step's name: %+v", s)
			}
		})
	}
}

func TestAPauseKeepsTheHandlersCost(t *testing.T) {
	got := runDeliveries(t, agentWithJob(t), 1, func(ctx context.Context, m *client.Message) error {
		return errors.Join(m.SetCost(7), client.Sleep(ctx, m, "nap", time.Hour))
	})
	if s := got[0]; s.Result != api.Snooze || s.Cost == nil || *s.Cost != 7 {
		t.Errorf("got %+v", s)
	}
}

// The handler returns while the step is under way.
func TestAPauseWaitsForAStepUnderWay(t *testing.T) {
	for name, row := range map[string]struct {
		err   error
		first api.Result
		runs  int32
	}{
		"it is stored":   {nil, api.Snooze, 1},
		"its error wins": {errors.New("no model"), api.Nack, 2},
	} {
		t.Run(name, func(t *testing.T) {
			var runs atomic.Int32
			got := runDeliveries(t, agentThatWantsTheSlot(t), 2, func(ctx context.Context, m *client.Message) error {
				if m.Attempt+m.Snoozes > 1 {
					_, err := client.Step(ctx, m, "slow", func(context.Context) (int32, error) { return runs.Add(1), nil })
					return err
				}
				started, returned := make(chan struct{}), make(chan struct{})
				defer close(returned)
				go func() {
					_, _ = client.Step(ctx, m, "slow", func(context.Context) (int32, error) {
						close(started)
						<-returned
						return runs.Add(1), row.err
					})
				}()
				<-started
				return new(stepLog).steps(ctx, m, "a", "b")
			})
			expectResults(t, got, row.first, api.Ack)
			if runs.Load() != row.runs {
				t.Errorf("the step ran %d times, want %d", runs.Load(), row.runs)
			}
		})
	}
}

func TestAStepThatAPauseCancelsIsNoFailure(t *testing.T) {
	got := runDeliveries(t, agentThatWantsTheSlot(t), 1, func(ctx context.Context, m *client.Message) error {
		group, ctx := errgroup.WithContext(ctx)
		started := make(chan struct{})
		group.Go(func() error {
			_, err := client.Step(ctx, m, "slow", func(ctx context.Context) (int, error) {
				close(started)
				<-ctx.Done()
				return 0, ctx.Err()
			})
			return err
		})
		<-started
		group.Go(func() error { return new(stepLog).steps(ctx, m, "a", "b") })
		return group.Wait()
	})
	expectResults(t, got, api.Snooze)
}

func TestAStepsErrorBeforeAPauseCountsOnlyIfTheHandlerReturnsIt(t *testing.T) {
	got := runDeliveries(t, agentWithJob(t), 2, func(ctx context.Context, m *client.Message) error {
		_, failed := client.Step(ctx, m, "flaky", func(context.Context) (int, error) { return 0, errors.New("no model") })
		paused := client.Sleep(ctx, m, "nap", time.Hour)
		if m.Attempt == 1 {
			return fmt.Errorf("research: %w", failed)
		}
		return paused
	})
	expectResults(t, got, api.Nack, api.Snooze)
}

func TestMisusedStepsCannotBeSwallowed(t *testing.T) {
	type call = func(context.Context, *client.Message)
	var log stepLog
	value := func(name string, v any) call {
		return func(ctx context.Context, m *client.Message) {
			_, _ = client.Step(ctx, m, name, func(context.Context) (any, error) { return v, nil })
		}
	}
	many := func(n int, v any) call {
		return func(ctx context.Context, m *client.Message) {
			for i := range n {
				value(fmt.Sprint("part-", i+1), v)(ctx, m)
			}
		}
	}
	for name, row := range map[string]struct {
		call   call
		result api.Result
		reason string
	}{
		"a name twice": {func(ctx context.Context, m *client.Message) { _ = log.steps(ctx, m, "a", "a") }, api.Nack, `"a" was already used`},
		"nested with the handler's context": {func(ctx context.Context, m *client.Message) {
			_, _ = client.Step(ctx, m, "outer", func(context.Context) (int, error) { return 0, log.step(ctx, m, "inner") })
		}, api.Nack, `"inner" is nested`},
		"nested in another goroutine": {func(ctx context.Context, m *client.Message) {
			_, _ = client.Step(ctx, m, "outer", func(ctx context.Context) (int, error) {
				var group errgroup.Group
				group.Go(func() error { return client.Sleep(ctx, m, "inner", 0) })
				return 0, group.Wait()
			})
		}, api.Nack, `"inner" is nested`},
		"no name":        {value("", 1), api.Nack, "not valid"},
		"not JSON":       {value("odd", func() {}), api.Nack, `"odd" cannot be encoded`},
		"a long name":    {value(strings.Repeat("n", api.MaxStepName+1), 1), api.Reject, "nnnn"},
		"a large value":  {value("bulky", strings.Repeat("x", api.MaxStepValue)), api.Reject, `"bulky"`},
		"too many bytes": {many(5, strings.Repeat("<", api.MaxStepValue-2)), api.Reject, `"part-5"`},
		"too many steps": {many(api.MaxSteps+1, 1), api.Reject, `"part-1001"`},
	} {
		t.Run(name, func(t *testing.T) {
			got := runDeliveries(t, agentWithJob(t), 1, func(ctx context.Context, m *client.Message) error {
				row.call(ctx, m)
				return nil
			})
			if s := got[0]; s.Result != row.result || !strings.Contains(s.Reason, row.reason) {
				t.Errorf("got %+v, want %s with %s", s, row.result, row.reason)
			}
		})
	}
}

func TestAStoredValueOfAnotherTypeFailsTheAttempt(t *testing.T) {
	var log stepLog
	got := runDeliveries(t, agentWithJob(t), 3, func(ctx context.Context, m *client.Message) error {
		switch m.Attempt {
		case 1:
			return errors.Join(log.step(ctx, m, "a"), errors.New("as planned"))
		case 2:
			_, _ = client.Step(ctx, m, "a", func(context.Context) (int, error) { return 1, nil })
		default:
			_ = client.Sleep(ctx, m, "a", 0)
		}
		return nil
	})
	expectResults(t, got, api.Nack, api.Nack, api.Nack)
	if !strings.Contains(got[1].Reason, "type int") || !strings.Contains(got[2].Reason, "not a waking time") {
		t.Errorf("got %+v", got)
	}
}

func TestAJobGivesWayOnlyAfterItHasStoredAStep(t *testing.T) {
	a := agentThatWantsTheSlot(t)
	var log stepLog
	got := runDeliveries(t, a, 3, func(ctx context.Context, m *client.Message) error {
		if m.GiveWayAt.IsZero() || !client.ShouldGiveWay(ctx, m) {
			t.Errorf("the job should give way, from %v on", m.GiveWayAt)
		}
		return log.steps(ctx, m, "a", "b", "c")
	})
	expectResults(t, got, api.Snooze, api.Snooze, api.Ack)
	log.expect(t, "a", "b", "c")
	if got[0].Delay != "0s" || got[0].Pause != api.PauseGiveWay {
		t.Errorf("it gave way with %+v", got[0])
	}
}

func TestAJobAsksToGiveWayAtMostOnceASecond(t *testing.T) {
	a := agentWithJob(t)
	var asked atomic.Int64
	a.GiveWay = func(api.Delivery) bool { asked.Add(1); return false }
	began := time.Now()
	var log stepLog
	got := runDeliveries(t, a, 1, func(ctx context.Context, m *client.Message) error {
		return log.steps(ctx, m, strings.Split("abcdefghijklmnopqrstuvwxyz", "")...)
	})
	expectResults(t, got, api.Ack)
	if n, took := asked.Load(), time.Since(began); n < 1 || n > 1+int64(took/time.Second) {
		t.Errorf("it asked %d times in %v", n, took)
	}
}

func TestAStoppingWorkerPausesOnlyBeforeANewStep(t *testing.T) {
	a := agentWithJob(t)
	c, ctx := connect(t, a)
	working, stop := context.WithCancel(ctx)
	defer stop()
	var log stepLog
	err := c.Work(working, "default", 1, func(ctx context.Context, m *client.Message) error {
		if m.Attempt == 1 {
			return errors.Join(log.step(ctx, m, "a"), errors.New("as planned"))
		}
		stop()
		return log.steps(ctx, m, "a", "b")
	}, silent)
	got := a.Settled()
	expectResults(t, got, api.Nack, api.Snooze)
	if err != nil || got[1].Delay != "0s" || !strings.Contains(got[1].Reason, `"b"`) {
		t.Errorf("got %+v, %v", got, err)
	}
	log.expect(t, "a")
}

func TestAStepCannotBeginAfterItsHandlerHasReturned(t *testing.T) {
	var kept *client.Message
	runDeliveries(t, agentWithJob(t), 1, func(_ context.Context, m *client.Message) error { kept = m; return nil })
	var log stepLog
	if err := log.step(t.Context(), kept, "late"); err == nil || !strings.Contains(err.Error(), "has returned") {
		t.Errorf("got %v", err)
	}
	log.expect(t)
}

func TestStepsOutsideWork(t *testing.T) {
	m, ctx := &client.Message{}, t.Context()
	got, err := client.Step(ctx, m, "a", func(context.Context) (any, error) { return time.Unix(0, 0).UTC(), nil })
	if got != "1970-01-01T00:00:00Z" || err != nil || client.ShouldGiveWay(ctx, m) {
		t.Errorf("got %#v, %v", got, err)
	}
	if err := client.Sleep(ctx, m, "nap", 3655*24*time.Hour); err == nil {
		t.Error("a sleep of more than ten years was accepted")
	}
	if err := client.Sleep(ctx, m, "nap", time.Hour); err != nil {
		t.Error(err)
	}
}

func TestACancelledSleepDoesNotPause(t *testing.T) {
	got := runDeliveries(t, agentWithJob(t), 1, func(ctx context.Context, m *client.Message) error {
		lost, cancel := context.WithCancel(ctx)
		cancel()
		if err := client.Sleep(lost, m, "nap", time.Hour); !errors.Is(err, context.Canceled) {
			t.Errorf("the sleep returned %v", err)
		}
		return new(stepLog).step(ctx, m, "next")
	})
	expectResults(t, got, api.Ack)
}

func TestOnlyAnAdvisedSnoozeOfZeroIsAPause(t *testing.T) {
	snoozes := []error{client.Snooze(0, nil), client.Snooze(time.Second, nil), client.SnoozeKey(0, nil), client.Snooze(0, nil)}
	got := runDeliveries(t, agentThatWantsTheSlot(t), len(snoozes), func(ctx context.Context, m *client.Message) error {
		if m.Snoozes > 0 {
			client.ShouldGiveWay(ctx, m)
		}
		return snoozes[m.Snoozes]
	})
	if !slices.EqualFunc(got, []api.PauseReason{"", "", "", api.PauseGiveWay}, func(s api.Settlement, want api.PauseReason) bool { return s.Pause == want }) {
		t.Errorf("got %+v", got)
	}
}

func TestTheFakeShowsAPause(t *testing.T) {
	a := agentWithJob(t)
	runDeliveries(t, a, 1, func(ctx context.Context, m *client.Message) error {
		return errors.Join(m.SetProgress(1), client.Sleep(ctx, m, "nap", time.Hour))
	})
	c, ctx := connect(t, a)
	job, err := c.Job(ctx, "default", client.JobRef{Seq: 1})
	if err != nil || job.State != api.JobRetrying || job.Paused != api.PauseSleep || !job.PausedUntil.After(time.Now()) || string(job.Progress) != "1" {
		t.Errorf("got %+v, %v", job, err)
	}
}

func TestTheFakeShowsStepsInLookups(t *testing.T) {
	a := agentWithJob(t)
	var log stepLog
	runDeliveries(t, a, 1, func(ctx context.Context, m *client.Message) error { return client.Reject(log.step(ctx, m, "a")) })
	c, ctx := connect(t, a)
	brief, briefErr := c.Job(ctx, "default", client.JobRef{Seq: 1})
	full, fullErr := c.JobWithPayload(ctx, "default", client.JobRef{Seq: 1})
	list, listErr := c.Jobs(ctx, "default", api.JobQuery{})
	if err := errors.Join(briefErr, fullErr, listErr); err != nil {
		t.Fatal(err)
	}
	if len(brief.Steps) != 1 || brief.Steps[0].Value != nil || string(full.Steps[0].Value) != `"a"` || list.Jobs[0].Steps != nil {
		t.Errorf("got %+v, %+v and %+v", brief, full, list)
	}
}
