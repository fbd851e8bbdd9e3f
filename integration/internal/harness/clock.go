package harness

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/running"
)

var processTime = running.Start() // until the tests have ended

// Uptime returns how long this process has been running, without the periods in which it was stalled, such as when the
// whole machine paused. A delay in an agent or a server alone counts in full. In virtual time, it returns the time
// since the virtual clock started.
func Uptime() time.Duration {
	if IsVirtual() {
		return time.Since(bubble.Epoch)
	}
	return processTime.Now()
}

// Timeout is how long tests wait for an event that has no promised time.
const Timeout = time.Minute

// Eventually polls condition until it is true. If it is still false after within, Eventually fails the test with the
// description what. Periods in which this process was stalled do not count, and the last poll starts after the
// deadline.
func Eventually(t *testing.T, what string, within time.Duration, condition func() bool) {
	t.Helper()
	if IsVirtual() {
		bubble.Until(t, within, what, condition)
		return
	}
	// Most conditions are requests. A long wait asks less often, so that it leaves the processors to what it waits for.
	for began := Uptime(); ; time.Sleep(min(max((Uptime()-began)/20, 2*time.Millisecond), 25*time.Millisecond)) {
		over := Uptime() > began+within
		if condition() {
			return
		}
		if over {
			t.Fatalf("not within %v: %s", within, what)
		}
	}
}
