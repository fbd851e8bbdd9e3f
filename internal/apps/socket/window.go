package socket

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// minWindow, initialWindow and maxWindow are the minimum, initial and maximum number of a batch's lines that may be
	// in flight.
	minWindow     = 8
	initialWindow = 64
	maxWindow     = 1024
	// maxGroupedLines limits the in-flight lines that share disk syncs. It has room for two full groups, so that the agent
	// parses one while the server stores the other. It is no larger because the lines are stored one by one if their
	// group fails, and other publishes to the queue wait behind them.
	maxGroupedLines = 2 * maxWindow
	// slowLineThreshold is the publish latency above which the window shrinks. The window at most doubles in a round
	// trip, so the slowest line takes about twice this long, which is half of the publish timeout.
	slowLineThreshold = wire.AnswerWait / 4
)

// window limits how many lines (jobs) of one batch publish are in flight, and adapts the limit to the NATS server's
// speed. A server that syncs each write to disk acknowledges a burst only after all of its syncs. A fixed limit would
// therefore be too small for a fast server, or cause timeouts on a slow one.
//
// Each line that is stored quickly raises the limit by one, and each slow line lowers it by one. A line that stores
// nothing leaves the limit unchanged: a duplicate or a rejection needs no sync, and a missing response says nothing
// about speed.
//
// The broker can also combine a queue's publishes into groups that share disk syncs. The broker then protects the
// server from overload, and a larger group needs no more syncs. Lines that are expected to join a group therefore have
// a separate, large, fixed limit, and do not affect the adaptive one. A line that joins a group unexpectedly never
// counts as slow. If it did, several busy agents would keep each other's limits too low for grouping.
//
// Only one goroutine at a time is allowed to call window.enter. Any goroutine can call window.leave.
type window struct {
	freed chan struct{} // leave signals a blocked enter; capacity 1

	mu       sync.Mutex
	size     int
	inFlight int // lines that count against size
	grouped  int // lines that count against maxGroupedLines
}

// ticket records when and how a batch line was admitted by window.enter. Pass it to window.leave when the line's
// publish completes.
type ticket struct {
	since   time.Time
	load    int  // lines in flight when it entered, including itself
	grouped bool // it was expected to join a group
}

func newWindow() *window { return &window{freed: make(chan struct{}, 1), size: initialWindow} }

// enter blocks until the window has room for another line, or ctx ends. grouped says that the line is expected to share
// a disk sync with other publishes.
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

// leave frees a line's place in the window, and adjusts the window's size by the result and latency of its publish. It
// does not block.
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
	case w.size < 2*t.load: // light load does not prove that the server can handle a burst
		w.size = min(w.size+1, maxWindow)
	}
	w.mu.Unlock()
	select {
	case w.freed <- struct{}{}:
	default:
	}
}
