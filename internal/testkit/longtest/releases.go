package longtest

import (
	"os"
	"slices"
	"testing"
)

// built lists the releases that CI builds for each change: the newest that agents refuse, and the previous one.
// ".ci/run prepare" builds the same ones.
var built = []string{"402e2d92", "157bbb66"}

// BeforeRelease is like [Only], but also needs ALL_TESTS=1, which "make everything" sets, or FAIRLEAD_SLOW=1. It is for
// tests that first compile a program for minutes.
func BeforeRelease(t testing.TB) {
	t.Helper()
	Only(t)
	if os.Getenv("ALL_TESTS") == "" && os.Getenv("FAIRLEAD_SLOW") == "" {
		t.Skip("compiles for long; set ALL_TESTS=1 to run it")
	}
}

// WithBuildOf marks a test that builds an earlier commit. It is like [Only] for the last two releases,
// and like [BeforeRelease] for any other commit.
func WithBuildOf(t testing.TB, commit string) {
	t.Helper()
	Only(t)
	if !slices.Contains(built, commit) {
		BeforeRelease(t)
	}
}
