// Package longtest excludes slow tests from a plain go test ./..., which should take only a few minutes.
//
// # Guarantees
//
//   - With LONG_TESTS=1, which CI sets, or FAIRLEAD_SLOW=1, it skips nothing.
//
// # Non-guarantees
//
//   - CI's run of the race detector sets neither variable, so it does not cover the long tests.
package longtest

import (
	"os"
	"testing"
)

// Only skips the test unless long tests were asked for. It is for tests that wait for many seconds, keep the processors busy, or
// need the git history or a tool that a fresh machine lacks.
func Only(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("takes long; set LONG_TESTS=1 to run it")
	}
}

// Enabled reports whether LONG_TESTS or FAIRLEAD_SLOW is set.
func Enabled() bool { return os.Getenv("LONG_TESTS") != "" || os.Getenv("FAIRLEAD_SLOW") != "" }

// Size returns full if long tests are enabled, and quick otherwise. Tests use it to choose how many seeds or cases to
// run.
func Size[T any](quick, full T) T {
	if Enabled() {
		return full
	}
	return quick
}
