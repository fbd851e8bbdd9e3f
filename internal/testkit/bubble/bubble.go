package bubble

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// longestPoll is the longest pause between two checks of [Until].
const longestPoll = 100 * time.Millisecond

// gcPercent is the GOGC value for tests in a bubble. The NATS server's heap is small, so with the default a test would
// spend a quarter of its time on garbage collection.
const gcPercent = 400

// Epoch is the virtual time at which [Test] begins, a Monday. The default start of a bubble, in 2000, would give
// shorter timestamps and stream sequences than users see.
var Epoch = time.Date(2029, time.January, 1, 0, 0, 0, 0, time.UTC)

var active atomic.Bool

// Active reports whether a test is running in virtual time. Test harnesses use it to choose between in-memory
// connections and real sockets.
func Active() bool { return active.Load() }

// Test runs f in virtual time. It panics if t or one of its parents is parallel.
func Test(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	TestFrom(t, Epoch, f)
}

// TestFrom is like [Test], but the virtual time begins at start, which must be after the year 2000.
func TestFrom(t *testing.T, start time.Time, f func(t *testing.T)) {
	t.Helper()
	t.Setenv("FAIRLEAD_TEST_BUBBLE", t.Name()) // only for its side effect: the testing package refuses this in a parallel test
	active.Store(true)
	defer active.Store(false)
	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	emptyPools()
	defer emptyPools()
	synctest.Test(t, func(t *testing.T) {
		// The clock stops when the test returns. This cleanup runs last, and lets goroutines reach their timeouts first.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		time.Sleep(time.Until(start))
		f(t)
	})
}

// Run runs f in virtual time, as a subtest of t.
func Run(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// emptyPools discards the timers that nats.go has pooled, so that none is reused across the boundary of a bubble. It
// runs the garbage collector twice, because a sync.Pool item survives one collection.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// Until polls until ok returns true, and fails the test after the timeout. what describes the condition in the failure
// message. The poll interval grows from 1 to 100 ms, so Until may return some time after the condition is met. It also
// works outside a bubble.
func Until(t testing.TB, timeout time.Duration, what string, ok func() bool) {
	t.Helper()
	start := time.Now()
	for !ok() {
		waited := time.Since(start)
		if waited > timeout {
			t.Fatalf("timed out after %v waiting until %s", timeout, what)
		}
		// The last check comes just after the timeout, so it sees everything that happened at the timeout itself.
		time.Sleep(min(max(waited/4, time.Millisecond), longestPoll, timeout-waited+time.Nanosecond))
	}
}
