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
		live, percent := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}, mostGCPercent
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(heapInterval):
			}
			metrics.Read(live)
			base := live[0].Value.Uint64() + live[1].Value.Uint64() // the percentage applies to stacks too
			want := int(min(max(100*heapHeadroom/max(base, 1), leastGCPercent), mostGCPercent))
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
