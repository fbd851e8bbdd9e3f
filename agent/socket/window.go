package socket

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// minWindow, initialWindow and maxWindow are how many lines of a batch may be under way: at least, at first and at most.
	minWindow     = 8
	initialWindow = 64
	maxWindow     = 1024
	// maxGroupedLines is how many lines that share syncs may be under way: one full group is stored while the next one is read.
	maxGroupedLines = 2 * maxWindow
	// slowLineThreshold is how long a line may take before the window counts as too wide. The window at most doubles in a round trip, so the
	// slowest line takes about twice as long: half of the time that a publish waits for its answer.
	slowLineThreshold = wire.AnswerWait / 4
)

// window bounds the lines of one batch that are under way, and fits that bound to the server. A server that syncs each write answers
// a burst only after all of its syncs, so a fixed bound is either too small for a fast server, or lets a slow one's answers time out.
//
// Each line that is stored quickly widens the window by one, and each slow one narrows it by one. A line that stores nothing leaves
// it alone: a duplicate or a refusal needs no sync, and silence says nothing about speed.
//
// While the broker groups a queue's publishes, it protects the server by itself, and a larger group needs no more syncs. Lines that are
// expected to join a group therefore have a wide, fixed bound of their own, and leave the fitted bound alone. A line that joins a group
// unexpectedly never counts as slow. Otherwise several busy agents would keep each other's windows too narrow for groups.
//
// One goroutine calls enter; any may call leave.
type window struct {
	freed chan struct{} // leave tells enter; it holds one

	mu       sync.Mutex
	size     int
	inFlight int // lines within size
	grouped  int // lines within maxGroupedLines
}

// ticket is a line's place in the window.
type ticket struct {
	since   time.Time
	load    int  // lines under way when it entered, itself included
	grouped bool // it was expected to join a group
}

func newWindow() *window { return &window{freed: make(chan struct{}, 1), size: initialWindow} }

// enter waits until another line may start, or ctx ends. grouped says that the line is expected to share its sync with others.
func (w *window) enter(ctx context.Context, grouped bool) (ticket, error) {
	for {
		if load, ok := w.tryEnter(grouped); ok {
			return ticket{since: time.Now(), load: load, grouped: grouped}, nil
		}
		select {
		case <-w.freed:
		case <-ctx.Done():
			return ticket{}, ctx.Err()
		}
	}
}

func (w *window) tryEnter(grouped bool) (load int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	count, limit := &w.inFlight, w.size
	if grouped {
		count, limit = &w.grouped, maxGroupedLines
	}
	if *count >= limit {
		return 0, false
	}
	*count++
	return *count, true
}

// leave ends a line with its outcome. It does not block.
func (w *window) leave(t ticket, receipt broker.Receipt, err error) {
	slow := time.Since(t.since) > slowLineThreshold && !receipt.Grouped
	w.mu.Lock()
	if t.grouped {
		w.grouped--
	} else {
		w.inFlight--
	}
	switch {
	case t.grouped, err != nil, receipt.Duplicate:
	case slow:
		w.size = max(w.size-1, minWindow)
	case w.size < 2*t.load: // a trickle does not show that the server can take a burst
		w.size = min(w.size+1, maxWindow)
	}
	w.mu.Unlock()
	select {
	case w.freed <- struct{}{}:
	default:
	}
}
