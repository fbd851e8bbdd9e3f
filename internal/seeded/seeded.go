// Package seeded makes the property tests of a package that imports it play the same cases in every run. RAPID_SEED, or -rapid.seed on
// the command line, plays others.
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
