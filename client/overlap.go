package client

import "slices"

// overlapShares keeps a busy worker's pulls few. A further one must ask for more than this part of what the open ones do.
const overlapShares = 8

// pullSequence holds a worker's numbered pulls until their responses are handled. The agent fills them in the order of their
// numbers, but the responses can arrive in any order. Only the worker's event loop uses it.
type pullSequence struct {
	last    uint64
	pulls   []*numberedPull // in the order of their numbers
	invited *Session        // the session in which the agent has last asked for overlapping pulls, or nil
}

type numberedPull struct {
	number uint64
	handle func() // handles the response; nil until that has arrived
}

// add returns the next numbered pull.
func (s *pullSequence) add() *numberedPull {
	s.last++
	p := &numberedPull{number: s.last}
	s.pulls = append(s.pulls, p)
	return p
}

// finish handles the response to p, and then those that have waited for it. A response with jobs waits for all earlier ones.
func (s *pullSequence) finish(p *numberedPull, hasJobs bool, handle func()) {
	if hasJobs {
		p.handle = handle
	} else {
		s.pulls = slices.DeleteFunc(s.pulls, func(other *numberedPull) bool { return other == p })
		handle()
	}
	for len(s.pulls) > 0 && s.pulls[0].handle != nil {
		next := s.pulls[0]
		s.pulls = slices.Delete(s.pulls, 0, 1)
		next.handle()
	}
}

// mayOverlap reports whether the worker should pull for that many free handlers, although other pulls are in flight.
func (w *worker) mayOverlap(free int) bool {
	allNumbered := len(w.sequence.pulls) == w.pullsInFlight
	isWorthIt := free > w.requested/overlapShares && !w.hasEndedAtOnce()
	return w.sequence.invited == w.session && allNumbered && w.pullsInFlight < maxPulls && isWorthIt
}

// hasEndedAtOnce reports whether all handlers have returned right after the latest start. Such quick handlers wait for the open
// pull, and then share the next one. With pulls of their own, two groups would keep waiting for each other's journal record.
func (w *worker) hasEndedAtOnce() bool { return w.running == 0 && w.lastEnd.Sub(w.lastStart) < linger }
