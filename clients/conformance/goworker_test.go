package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// goworker is the conformance program of the Go client: this test's binary, when that is its first argument.
func goworker(args []string) error {
	if args[0] == "publish" {
		return publishLines(args[1])
	}
	if args[0] == "list" {
		return list(args[1])
	}
	if args[0] == "kind" {
		return listKind(args[1], args[2])
	}
	if args[0] == "lock" {
		return addLocked(context.Background(), args[1], args[2])
	}
	if args[0] == "locks" {
		return listLocks(context.Background(), args[1])
	}
	if args[0] == "find" {
		return goFind(args[1], args[2])
	}
	if args[0] == "withdraw" {
		return withdraw(context.Background(), args[1], args[2:])
	}
	if args[0] == "follow" {
		return follow(context.Background(), args[1])
	}
	concurrency, err := strconv.Atoi(args[2])
	if err != nil {
		return err
	}
	if args[0] == "crowd" {
		return crowd(args[1], concurrency)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	var handled atomic.Int64
	counted := func(ctx context.Context, m *client.Message) error {
		err := handle(ctx, m)
		if err == nil {
			handled.Add(1)
		}
		return err
	}
	if kinds := os.Getenv(kindsVariable); kinds != "" {
		mux := client.Mux{}
		for kind := range strings.SplitSeq(kinds, ",") {
			mux[kind] = func(_ context.Context, m *client.Message) error { return m.SetOutput(kind) }
		}
		counted = mux.Run
	}
	if os.Getenv(hookVariable) != "" {
		slog.SetDefault(slog.New(failureHook{slog.NewTextHandler(os.Stderr, nil)}))
	}
	prefetch, _ := strconv.Atoi(os.Getenv(prefetchVariable))
	var workers errgroup.Group
	for capsule := range strings.SplitSeq(args[1], "+") {
		workers.Go(func() error {
			return client.Work(ctx, capsule, concurrency, counted, client.AbandonAfter(time.Second), client.Prefetch(prefetch), client.Use(around("outer"), around("inner"), remember))
		})
	}
	err = workers.Wait()
	say(event{Event: "stopped", Handled: int(handled.Load())})
	return err
}

var saying sync.Mutex

func say(line any) {
	saying.Lock()
	defer saying.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(line)
}

// order is what a payload asks for.
type order struct {
	MS        int
	Fail      string
	Scope     string
	AfterMS   int `json:"after_ms"`
	BusyMS    int `json:"busy_ms"`
	CleanupMS int `json:"cleanup_ms"`
	FollowUp  int `json:"follow_up"`
	Odd       *int
	Quiet     bool
	Hang      bool
	Crash     bool
	Report    bool
	Reports   string
	Wrap      bool
	Remember  bool
	Around    bool
	Steps     []stepOrder
	Typed     string
	callOrder
}

func orderOf(m *client.Message) (o order) {
	_ = json.Unmarshal(m.Data, &o) // other payloads ask for nothing
	return o
}

func around(name string) client.Middleware {
	return func(next client.Handler) client.Handler {
		return func(ctx context.Context, m *client.Message) error {
			if orderOf(m).Around {
				say(event{Event: name})
				defer say(event{Event: "/" + name})
			}
			return next(ctx, m)
		}
	}
}

type memory struct{}

func remember(next client.Handler) client.Handler {
	return func(ctx context.Context, m *client.Message) error {
		if orderOf(m).Remember {
			found, _ := ctx.Value(memory{}).(event)
			ctx = context.WithValue(ctx, memory{}, event{Inherited: found.Remembered, Remembered: m.Key})
		}
		return next(ctx, m)
	}
}

var oddities = []func() error{
	func() error { panic(nil) },
	func() error { runtime.Goexit(); return nil },
	func() error { return (*os.PathError)(nil) },
	func() error { return errors.New("\xff\x00") },
}

// prelude does what comes before the work.
func (o order) prelude(m *client.Message) error {
	time.Sleep(time.Duration(o.BusyMS) * time.Millisecond)
	switch {
	case o.Hang:
		select {}
	case o.Odd != nil:
		return oddities[*o.Odd%len(oddities)]()
	case o.Reports == "ordinary":
		return m.SetOutput(map[string]any{"at": time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), "big": "12345678901234567890"})
	case o.Reports == "impossible":
		return errors.Join(m.SetOutput(func() {}), m.SetProgress(strings.Repeat("x", 2000)), m.SetCost(-1))
	case o.Reports == "huge":
		return m.SetOutput(strings.Repeat("x", 5<<20))
	case o.Report:
		return errors.Join(m.SetProgress("half"), m.SetOutput(m.Cost), m.SetCost(1000))
	}
	return nil
}

func handle(ctx context.Context, m *client.Message) error {
	job := orderOf(m)
	level, err := strconv.Atoi(m.Priority)
	if err != nil {
		return err
	}
	if !job.Quiet {
		say(event{
			Event: "start", Seq: m.Seq, Attempt: m.Attempt, Key: m.Key, Priority: level, Queue: m.Queue, ID: m.ID, Kind: m.Kind,
			Headers: m.Headers, ContentType: m.ContentType, Data: m.Data, Lock: m.Lock, LockLimit: m.LockLimit,
		})
	}
	if err := job.prelude(m); err != nil {
		return err
	}
	if err := runSteps(ctx, m, job.Steps); err != nil {
		return err
	}
	if job.Typed != "" {
		return runTyped(ctx, m, job.Typed)
	}
	if err := job.makeCalls(ctx, m); err != nil {
		return err
	}
	if job.FollowUp > 0 {
		return followUp(ctx, m.Queue, strings.Repeat("x", job.FollowUp))
	}
	revoked := false
	select {
	case <-time.After(time.Duration(job.MS) * time.Millisecond):
	case <-ctx.Done():
		revoked = errors.Is(context.Cause(ctx), client.ErrRevoked)
		say(event{Event: "revoked", Seq: m.Seq})
		time.Sleep(time.Duration(job.CleanupMS) * time.Millisecond)
	}
	switch {
	case job.Crash:
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	case job.Fail == "error", job.Fail == "once" && m.Attempt == 1:
		return errors.New("as asked")
	case job.Fail == "deep":
		invoice_step()
	case job.Fail == "reject":
		return job.wrapped(client.Reject(errors.New("bad")))
	case job.Fail == "snooze" && m.Attempt+m.Snoozes == 1:
		snooze := client.SnoozeKey
		if job.Scope == api.ScopeQueue {
			snooze = client.SnoozeQueue
		}
		return job.wrapped(snooze(time.Duration(job.AfterMS)*time.Millisecond, errors.New("throttled")))
	case job.Fail == "later":
		return client.RetryAfter(time.Duration(job.AfterMS)*time.Millisecond, errors.New("later"))
	}
	if !job.Quiet {
		end, _ := ctx.Value(memory{}).(event)
		end.Event, end.Seq, end.Key, end.Revoked = "end", m.Seq, m.Key, revoked
		say(end)
	}
	return nil
}

func (o order) wrapped(err error) error {
	if o.Wrap {
		return errors.Join(fmt.Errorf("a step failed: %w", err))
	}
	return err
}

// invoice_step is spelled as in the other programs.
func invoice_step() {
	panic(fmt.Errorf("no invoice %s: %w", strings.Repeat("x", 2000), errors.New("the root cause")))
}

func publishLines(queue string) error {
	for in := json.NewDecoder(os.Stdin); in.More(); {
		var p payload
		if err := in.Decode(&p); err != nil {
			return err
		}
		m := client.Message{
			Data: p.Data, Key: p.Key, ID: p.ID, Delay: time.Duration(p.DelayMS) * time.Millisecond, Headers: p.Headers, ContentType: p.ContentType,
			Kind: p.Kind, Dedup: p.Dedup, Lock: p.Lock, LockLimit: p.LockLimit,
		}
		if p.Priority != nil {
			m.Priority = fmt.Sprint(p.Priority)
		}
		published, err := client.Publish(context.Background(), queue, m)
		if refused := (*client.Error)(nil); errors.As(err, &refused) {
			say(answer{Error: string(refused.Code)})
		} else if err != nil {
			return err
		} else {
			say(answer{Seq: published.Seq, Duplicate: published.Duplicate})
		}
	}
	return nil
}

func follow(ctx context.Context, queue string) error {
	key := "a&b"
	for _, m := range []client.Message{
		{Data: []byte(`{"report":true,"ms":300}`), Key: key, ID: "first", Cost: 7, Timeout: time.Minute},
		{Key: key, ID: "second", Delay: time.Hour},
	} {
		if _, err := client.Publish(ctx, queue, m); err != nil {
			return err
		}
	}
	_, cancelErr := client.CancelJob(ctx, queue, client.JobRef{ID: "second", Key: &key})
	first, waitErr := client.Wait(ctx, queue, client.JobRef{ID: "first", Key: &key})
	second, err := client.Job(ctx, queue, client.JobRef{ID: "second", Key: &key})
	if err := errors.Join(cancelErr, waitErr, err); err != nil {
		return err
	}
	fmt.Println(first.State, second.State, string(first.Output))
	return nil
}

func list(queue string) error {
	page, err := client.Jobs(context.Background(), queue, api.JobQuery{})
	if err != nil {
		return err
	}
	for _, job := range page.Jobs {
		fmt.Println(job.State)
	}
	return nil
}

func listKind(queue, kind string) error {
	page, err := client.Jobs(context.Background(), queue, api.JobQuery{Kind: kind})
	if err != nil {
		return err
	}
	for _, job := range page.Jobs {
		fmt.Println(job.Kind)
	}
	return nil
}

func withdraw(ctx context.Context, queue string, ids []string) error {
	for _, id := range ids {
		_, publishErr := client.Publish(ctx, queue, client.Message{ID: id})
		_, cancelErr := client.CancelJob(ctx, queue, client.JobRef{ID: id})
		job, err := client.Job(ctx, queue, client.JobRef{ID: id})
		if err := errors.Join(publishErr, cancelErr, err); err != nil {
			return err
		}
		fmt.Println(job.State)
	}
	return nil
}

func crowd(where string, callers int) error {
	queue, from, _ := strings.Cut(where, ":")
	first, err := strconv.Atoi(from)
	if err != nil {
		return err
	}
	var right atomic.Int64
	var all errgroup.Group
	for id := first; id < first+callers; id++ {
		all.Go(func() error {
			job, err := client.Wait(context.Background(), queue, client.JobRef{ID: strconv.Itoa(id)})
			if err == nil && string(job.Output) == fmt.Sprintf(`"%d"`, id) {
				right.Add(1)
			}
			return err
		})
	}
	brief, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if _, err := client.Wait(brief, queue, client.JobRef{ID: from}); !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("a brief wait: %w", err)
	}
	say(event{Event: "waiting"})
	err = all.Wait()
	say(event{Event: "stopped", Handled: int(right.Load())})
	return err
}
