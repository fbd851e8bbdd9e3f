package command

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// heapHeadroom is how much garbage may pile up between two collections, within the two percentages of the live heap. By Go's
	// default alone, a leader with many retrying jobs would take twice the memory that they need.
	heapHeadroom   = 40 << 20
	leastGCPercent = 40
	mostGCPercent  = 100
	// A small heap may grow by leastHeadroom all the same, up to smallGCPercent: a batch would have it collected a hundred times a second.
	leastHeadroom  = 16 << 20
	smallGCPercent = 200
	heapInterval   = 500 * time.Millisecond
)

// paceCollector makes the garbage collector keener as the heap grows, unless the operator has set GOGC.
func paceCollector() (stop func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var pacing sync.WaitGroup
	pacing.Go(func() {
		live, percent := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}, smallGCPercent
		debug.SetGCPercent(percent)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(heapInterval):
			}
			metrics.Read(live)
			want := gcPercent(live[0].Value.Uint64() + live[1].Value.Uint64()) // the percentage applies to stacks too
			if want != percent {
				percent = want
				debug.SetGCPercent(percent)
			}
		}
	})
	return func() {
		cancel()
		pacing.Wait()
	}
}

// gcPercent returns by how much a heap with so many live bytes may grow.
func gcPercent(live uint64) int {
	live = max(live, 1)
	return int(max(min(100*heapHeadroom/live, mostGCPercent), min(100*leastHeadroom/live, smallGCPercent), leastGCPercent))
}
