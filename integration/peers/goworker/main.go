// Goworker is the Go worker of the benchmarks as a program, which build-release also builds with an earlier client.
package main

import (
	"context"
	"log"
	"os"

	"github.com/fairlead/fairlead/internal/benchworker"
)

func main() {
	if err := benchworker.Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}
