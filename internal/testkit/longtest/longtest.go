// Package longtest excludes slow tests from a plain go test ./..., which should take only a few minutes.
//
// # Guarantees
//
//   - With LONG_TESTS=1, which CI sets, it skips only the tests that wait for a release. With ALL_TESTS=1 too, or with
//     FAIRLEAD_SLOW=1, it skips nothing.
//   - The files with the build tag "long" are not left out unnoticed: see [CheckTag].
//
// # Non-guarantees
//
//   - CI's run of the race detector sets none of these variables, so of the long tests it covers only those that call [OrRace].
package longtest

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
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

// OrRace is like [Only], but also runs the test under the race detector.
func OrRace(t testing.TB) {
	t.Helper()
	if !slices.Contains(buildSettings(), debug.BuildSetting{Key: "-race", Value: "true"}) {
		Only(t)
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

// Files returns the test files that match a pattern of [filepath.Glob]. Unless long tests are enabled, it omits the
// files listed in long, so a new file joins the quick run by default. It fails the test if no file matches, or if a
// listed file does not.
func Files(t testing.TB, pattern string, long ...string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, file := range long {
		if !slices.Contains(files, file) {
			t.Fatalf("%s is listed as a long test, but is not among %s", file, pattern)
		}
	}
	return slices.DeleteFunc(files, func(file string) bool { return !Enabled() && slices.Contains(long, file) })
}
