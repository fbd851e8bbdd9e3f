package longtest

import (
	"os"
	"slices"
	"testing"
)

// built lists the releases that CI builds for each change: the first, 0.6.0 and the last two. Many tests need an agent
// of 0.6.0, the first with steps. ".ci/run prepare" builds the same ones.
var built = []string{"e89be54", "85292a10", "ebf332f7", "402e2d92"}

// BeforeRelease is like [Only], but also needs ALL_TESTS=1, which "make everything" sets, or FAIRLEAD_SLOW=1. It is for
// tests that first compile a program for minutes.
func BeforeRelease(t testing.TB) {
	t.Helper()
	Only(t)
	if os.Getenv("ALL_TESTS") == "" && os.Getenv("FAIRLEAD_SLOW") == "" {
		t.Skip("compiles for long; set ALL_TESTS=1 to run it")
	}
}

// WithBuildOf marks a test that builds an earlier commit. It is like [Only] for the first release, 0.6.0 and the last
// two, and like [BeforeRelease] for any other commit.
func WithBuildOf(t testing.TB, commit string) {
	t.Helper()
	Only(t)
	if !slices.Contains(built, commit) {
		BeforeRelease(t)
	}
}

// Releases returns the releases whose programs and rolling upgrades a test should run. all lists every release, the oldest
// first. The result is the first release and the last two, so that CI does not grow with each release. With
// ALL_TESTS=1 it is all of them.
func Releases(all []string) []string {
	if os.Getenv("ALL_TESTS") != "" || len(all) <= 3 {
		return all
	}
	return slices.Concat(all[:1], all[len(all)-2:])
}
