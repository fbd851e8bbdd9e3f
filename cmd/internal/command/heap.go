package command

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// heapHeadroom is how many bytes of garbage may build up between two collections, unless that is less than
	// leastGCPercent of the live heap. With Go's default, a leader with many retrying jobs would use twice the memory
	// that those jobs need.
	heapHeadroom   = 30 << 20
	leastGCPercent = 20
	// leastHeadroom is how many bytes even a small heap may grow between two collections. Without this minimum, a batch
	// would cause a hundred collections a second.
	leastHeadroom = 12 << 20
	// ballast is the size of an allocation that is never touched, and so takes no physical memory. It counts as live
	// heap, which keeps the GC percentage of a small heap low. A high percentage would allow far too much garbage if
	// the heap grew suddenly.
	ballast = 8 << 20
)

// paceCollector lowers the garbage collector's target percentage as the live heap grows, until stop is called. It
// leaves the percentage alone if the operator has set GOGC.
func paceCollector() (stop func()) {
	untouched := newBallast()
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

// newBallast allocates the ballast, and returns its pages to the system. Go zeroes a whole allocation that begins on
// a page that was used before, and that makes all of its pages resident.
func newBallast() []byte {
	// The system takes only whole pages, and they can be larger than Go's. So the ballast starts at a page boundary.
	pageSize := uintptr(os.Getpagesize())
	b := make([]byte, ballast+pageSize)
	start := pageSize - uintptr(unsafe.Pointer(&b[0]))%pageSize
	b = b[start : start+ballast]
	_ = unix.Madvise(b, unix.MADV_DONTNEED) // if this fails, the agent only uses more memory
	return b
}

// afterEachCollection calls f after each garbage collection, one call at a time, until stopped is true. The runtime measures the live heap
// only during a collection.
func afterEachCollection(stopped *atomic.Bool, f func()) {
	garbage := new(*byte) // a pointer keeps it from sharing an allocation with live objects
	runtime.AddCleanup(garbage, func(struct{}) {
		if !stopped.Load() {
			f()
			afterEachCollection(stopped, f)
		}
	}, struct{}{})
}

// gcPercent returns the GOGC percentage for a heap of live bytes. live includes the ballast.
func gcPercent(live uint64) int {
	live = max(live, ballast)
	headroom := min(max(live-ballast, leastHeadroom), heapHeadroom)
	return int(max(100*headroom/live, leastGCPercent))
}
