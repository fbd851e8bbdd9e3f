package harness

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/longtest"
)

// BySize is how many times something is done: fewer times unless tests run at full size.
func BySize(slow, quick int) int {
	if AtFullSize() {
		return slow
	}
	return quick
}

// Seed is what chance begins with: FAIRLEAD_SEED, or 1.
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

// BenchmarkOnly marks a measurement that means nothing on a busy machine. A table in integration/faults must list it.
func BenchmarkOnly(t *testing.T) {
	t.Helper()
	if !AtFullSize() {
		t.Skip("a benchmark; make scale, make sizing or make faults runs it")
	}
}

// TimeLimit returns the time within which something has to happen that is promised within d. Other tests run beside this one, on a machine that
// stands still now and then: only the fault matrix, which runs one scene at a time, asks for the promise itself. What is asked for here still
// tells "at once" from "when the lease ends". In virtual time, the promise itself holds.
func TimeLimit(d time.Duration) time.Duration {
	if AtFullSize() || IsVirtual() {
		return d
	}
	return 4*d + 2*time.Second
}

// SkipUnlessCI skips a test that lacks something. CI must have everything, so there it fails.
func SkipUnlessCI(t *testing.T, why string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}
