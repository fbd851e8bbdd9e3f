package longtest

import (
	"os"
	"slices"
)

// Releases returns the releases whose programs and rolling upgrades a test should run. all lists every release, the oldest
// first. The result is the first release and the last two, so that CI does not grow with each release. With
// ALL_RELEASES=1, which "make releases" sets, it is all of them. A test of stored data must cover all in any case.
func Releases(all []string) []string {
	if os.Getenv("ALL_RELEASES") != "" || len(all) <= 3 {
		return all
	}
	return slices.Concat(all[:1], all[len(all)-2:])
}
