package main

import (
	"os"

	"github.com/fairlead/fairlead/client"
)

// The client of the previous release lacks this option, so it is built without this file.
func init() {
	if os.Getenv("PREFETCH") != "" {
		options = append(options, client.Prefetch(3))
	}
}
