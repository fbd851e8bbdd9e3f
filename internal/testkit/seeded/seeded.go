// Package seeded fixes the random seed of the property tests in any package that imports it, so that every run tests
// the same cases. Set RAPID_SEED or -rapid.seed to test other cases.
package seeded

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // defines the flag
)

func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
