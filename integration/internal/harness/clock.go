package harness

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/bubble"
	"github.com/fairlead/fairlead/internal/running"
)

var processTime = running.Start() // until the tests have ended

// Uptime is a clock that stands still when this process does, and so the machine. What an agent or a server is late by alone counts in
// full.
func Uptime() time.Duration {
	if IsVirtual() {
		return time.Since(bubble.Epoch)
	}
	return processTime.Now()
}

// Timeout is how long tests wait for what has no promised time.
const Timeout = time.Minute

// Eventually waits until condition holds. What is asked last is asked when the time is over, and times in which this process
// stood still are none.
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
