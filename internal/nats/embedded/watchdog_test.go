package embedded

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

const (
	waitingStack = "goroutine 7 [sync.RWMutex.Lock, 2 minutes]:\n"
	syncingStack = "goroutine 8 [syscall, 2 minutes]:\n"
)

func TestASlowServerIsNotTakenForStuck(t *testing.T) {
	const never = 24 * time.Hour
	for name, row := range map[string]struct {
		working      func(look int) bool
		limit        int
		takes, stuck time.Duration // stuck is 0 if the call is waited for
	}{
		"a deadlock":                   {func(int) bool { return false }, maxChecks, never, 20 * time.Second},
		"a deadlock during the start":  {func(int) bool { return false }, noLimit, never, 20 * time.Second},
		"a deadlock beside other work": {func(look int) bool { return look%10 != 0 }, maxChecks, never, 65 * time.Second},
		"a wait for a slow client":     {func(int) bool { return false }, maxChecks, 19500 * time.Millisecond, 0},
		"a slow disk":                  {func(int) bool { return true }, maxChecks, 9 * time.Minute, 0},
		"an endless loop":              {func(int) bool { return true }, maxChecks, never, 10 * time.Minute},
		"a long start":                 {func(int) bool { return true }, noLimit, 11 * time.Minute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var free atomic.Uint64
				s, looks := startOnFakeDisk(t, &free), 0 // the full disk keeps NATS from starting, and from adding its timers
				s.stacks = func() []string {
					if looks++; row.working(looks) {
						return []string{waitingStack, syncingStack}
					}
					return []string{waitingStack}
				}
				began := time.Now()
				s.await("answer", row.limit, func() {
					select {
					case <-time.After(row.takes):
					case <-t.Context().Done():
					}
				})
				var stuck time.Duration
				if strings.Contains(s.Failure().Error(), "stuck") {
					stuck = time.Since(began)
				}
				expect.Equal(t, "the time until it counts as stuck", stuck, row.stuck)
			})
		})
	}
}

func TestAStuckServerIsReportedAndAbandoned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(2048 * mib)
		s := startOnFakeDisk(t, &free)
		ns, nc := s.running.Load(), connect(t, s)
		defer ns.WaitForShutdown()
		defer ns.Shutdown()
		reported, cause := make(chan error, 1), errors.New("stuck")
		s.OnStuck(func(err error) { reported <- err })

		s.giveUp(cause, nil)
		pass(time.Second)
		expect.Equal(t, "the report", <-reported, cause)
		expect.Equal(t, "the failure", s.Failure(), cause)
		expect.Equal(t, "the old connection works", nc.IsConnected(), false)
		_, err := nats.Connect("", nats.InProcessServer(s))
		expect.Equal(t, "a new connection gets the cause", errors.Is(err, cause), true)
		s.Stop()
		expect.Equal(t, "the store is locked", InUse(s.dir), true)
	})
}

// This test reads real stack traces, whose format belongs to the Go runtime.
func TestAnIdleServerHasNoWorkingGoroutine(t *testing.T) {
	var free atomic.Uint64
	free.Store(2048 * mib)
	createStream(t, startOnFakeDisk(t, &free))
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		stacks := serverStacks()
		if len(stacks) > 0 && !slices.ContainsFunc(stacks, isWorking) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the server never seems idle:\n%s", strings.Join(stacks, "\n\n"))
		}
	}
}
