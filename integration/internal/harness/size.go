package harness

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// BySize returns slow if tests run at full size (see AtFullSize), and otherwise quick.
func BySize(slow, quick int) int {
	if AtFullSize() {
		return slow
	}
	return quick
}

// Seed returns the seed for random choices: FAIRLEAD_SEED, or 1 by default.
func Seed() (n uint64) {
	if _, err := fmt.Sscan(os.Getenv("FAIRLEAD_SEED"), &n); err != nil {
		return 1
	}
	return n
}

// AtFullSize reports whether tests have a quiet machine to themselves, as under make faults and make scale. They then use their full
// sizes and hold the product to its promised times.
func AtFullSize() bool { return os.Getenv("FAIRLEAD_SLOW") != "" }

// Slow marks a test that takes too long for go test ./... and runs in CI. It must pass on a busy machine.
func Slow(t *testing.T) {
	t.Helper()
	longtest.Only(t)
}

// BenchmarkOnly skips the test unless tests run at full size. It marks a measurement that means nothing on a busy
// machine. A table in integration/faults must list the test.
func BenchmarkOnly(t *testing.T) {
	t.Helper()
	if !AtFullSize() {
		t.Skip("a benchmark; make scale, make sizing, make year or make faults runs it")
	}
}

// TimeLimit returns the time that a test allows for an event that is promised within d. At full size and in virtual
// time, that is d itself. Otherwise the limit is wider, because other tests share the machine and it sometimes stalls.
// The wider limit still distinguishes "at once" from "when the lease ends".
func TimeLimit(d time.Duration) time.Duration {
	if AtFullSize() || IsVirtual() {
		return d
	}
	return 4*d + 2*time.Second
}

// SkipUnlessCI skips a test that lacks a tool or a file, with why as the reason. CI must have everything, so there it
// fails the test instead.
func SkipUnlessCI(t *testing.T, why string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}
