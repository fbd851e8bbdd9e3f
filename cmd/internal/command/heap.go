package command

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

const (
	// heapHeadroom is how much garbage may pile up between two collections, unless that is less than leastGCPercent of the live
	// heap. By Go's default alone, a leader with many retrying jobs would take twice the memory that they need.
	heapHeadroom   = 30 << 20
	leastGCPercent = 20
	// A small heap may grow by leastHeadroom all the same: a batch would have it collected a hundred times a second.
	leastHeadroom = 12 << 20
	// ballast is allocated but never touched, so it takes no memory. It keeps the percentage for a small heap low, which would otherwise
	// allow far too much if the heap grew suddenly.
	ballast = 8 << 20
)

// paceCollector makes the garbage collector keener as the heap grows, unless the operator has set GOGC.
func paceCollector() (stop func()) {
	untouched := make([]byte, ballast)
	var stopped atomic.Bool
	if os.Getenv("GOGC") == "" {
		live, percent := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}, gcPercent(ballast)
		debug.SetGCPercent(percent)
		afterEachCollection(&stopped, func() {
			metrics.Read(live)
			want := gcPercent(live[0].Value.Uint64() + live[1].Value.Uint64()) // the percentage applies to stacks too
			if want != percent {
				percent = want
				debug.SetGCPercent(percent)
			}
		})
	}
	return func() {
		stopped.Store(true)
		runtime.KeepAlive(untouched)
	}
}

// afterEachCollection calls f after each garbage collection, one call at a time, until stopped is true. The runtime measures the live heap
// only during a collection.
func afterEachCollection(stopped *atomic.Bool, f func()) {
	garbage := new(*byte) // with a pointer in it, it shares its memory with nothing that is still in use
	runtime.AddCleanup(garbage, func(struct{}) {
		if !stopped.Load() {
			f()
			afterEachCollection(stopped, f)
		}
	}, struct{}{})
}

// gcPercent returns by how much a heap with so many live bytes, the ballast included, may grow.
func gcPercent(live uint64) int {
	live = max(live, ballast)
	headroom := min(max(live-ballast, leastHeadroom), heapHeadroom)
	return int(max(100*headroom/live, leastGCPercent))
}
