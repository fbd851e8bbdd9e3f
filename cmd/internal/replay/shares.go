package replay

import (
	"math"
	"time"
)

// shareMeter compares the worker time that each tenant used with what max-min fairness owed it at every instant.
//
// Layer k holds one job of each tenant that has more than k unfinished jobs. Max-min fairness gives a slot to every job in the lowest
// layers, divides the remaining slots equally in the next layer, the edge, and gives nothing to those above. So all jobs in a layer are
// due the same, and one clock for each layer meters them: a job costs constant time, however many tenants there are.
//
// Times are on the replay's clock and never go back. The scheduler must leave no slot free while a job waits.
type shareMeter struct {
	slots    int
	accounts []account // by tenant
	layers   []layer   // slots+1 of them: the edge never gets higher
	edge     int
	below    int // jobs in the layers below the edge; at most slots

	windowStart, now  time.Duration // when the window began, and up to when the edge is metered
	worked, misplaced float64       // seconds
}

// account is a tenant's part in the current window. A job subtracts a clock's reading when it begins to count, and adds it when it stops.
type account struct {
	unfinished, running int
	used, due           float64 // seconds
}

type layer struct {
	jobs  int
	clock float64 // seconds due to each job in this window; below the edge, less the window's age
}

func newShareMeter(tenants, slots int) *shareMeter {
	return &shareMeter{slots: slots, accounts: make([]account, tenants), layers: make([]layer, slots+1)}
}

func (s *shareMeter) arrive(now time.Duration, tenant int) {
	s.advance(now)
	a := &s.accounts[tenant]
	a.due -= s.resize(a.unfinished, 1)
	a.unfinished++
}

func (s *shareMeter) start(now time.Duration, tenant int) {
	s.advance(now)
	a := &s.accounts[tenant]
	a.running++
	a.used -= s.windowAge()
}

func (s *shareMeter) finish(now time.Duration, tenant int) {
	s.advance(now)
	a := &s.accounts[tenant]
	a.running--
	a.used += s.windowAge()
	a.unfinished--
	a.due += s.resize(a.unfinished, -1)
}

// closeWindow ends a window and begins the next. One tenant's surplus is another's deficit, so each counts half.
func (s *shareMeter) closeWindow(now time.Duration) {
	s.advance(now)
	// For a moment, each clock holds the sum of its own reading and those below it.
	sum := 0.0
	for k := range s.layers {
		sum += s.reading(k)
		s.layers[k].clock = sum
	}
	for i := range s.accounts {
		a := &s.accounts[i]
		a.used += float64(a.running) * s.windowAge()
		if a.unfinished > 0 {
			a.due += s.layers[min(a.unfinished, len(s.layers))-1].clock
		}
		s.worked += a.used
		s.misplaced += math.Abs(a.used-a.due) / 2
		a.used, a.due = 0, 0
	}
	for k := range s.layers {
		s.layers[k].clock = 0
	}
	s.windowStart = now
}

func (s *shareMeter) windowAge() float64 {
	return (s.now - s.windowStart).Seconds()
}

func (s *shareMeter) advance(now time.Duration) {
	if edge := &s.layers[s.edge]; edge.jobs > 0 {
		edge.clock += (now - s.now).Seconds() * float64(s.slots-s.below) / float64(edge.jobs)
	}
	s.now = now
}

// reading returns the seconds due to a job that has been in layer k for the whole window.
func (s *shareMeter) reading(k int) float64 {
	if k < s.edge {
		return s.layers[k].clock + s.windowAge()
	}
	return s.layers[k].clock
}

// resize adds a job to layer k or removes one, moves the edge, and returns the layer's reading.
func (s *shareMeter) resize(k, by int) float64 {
	if k >= len(s.layers) {
		return 0
	}
	s.layers[k].jobs += by
	if k < s.edge {
		s.below += by
	}
	for s.below > s.slots {
		s.edge--
		s.below -= s.layers[s.edge].jobs
		s.layers[s.edge].clock += s.windowAge()
	}
	for edge := &s.layers[s.edge]; edge.jobs > 0 && s.below+edge.jobs <= s.slots; edge = &s.layers[s.edge] {
		edge.clock -= s.windowAge()
		s.below += edge.jobs
		s.edge++
	}
	return s.reading(k)
}
