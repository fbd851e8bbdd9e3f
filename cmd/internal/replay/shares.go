package replay

import (
	"math"
	"time"
)

// shareMeter compares the worker time that each tenant used with the time that max-min fairness would have given it.
//
// It arranges the unfinished jobs in layers: layer k holds one job of each tenant that has more than k unfinished jobs.
// Max-min fairness gives a whole slot to every job in the lowest layers. It divides the remaining slots equally among
// the jobs of the next layer, which is called the edge, and gives nothing to higher layers. All jobs in a layer are
// thus owed the same time, so one clock per layer is enough. Each job therefore costs constant time, however many
// tenants there are.
//
// Times are on the simulated clock, and must not decrease. The scheduler must not leave a slot free while a job waits.
type shareMeter struct {
	slots    int
	accounts []account // indexed by tenant
	layers   []layer   // slots+1 layers, because the edge never rises higher
	edge     int
	below    int // jobs in the layers below the edge; at most slots

	windowStart, now  time.Duration // the start of the window, and the time up to which the edge's clock is current
	worked, misplaced float64       // seconds
}

// account holds the worker time that one tenant used and was owed in the current window. Both sums are kept
// incrementally: the reading of a clock is subtracted when a job starts to count, and added when it stops counting.
type account struct {
	unfinished, running int
	used, due           float64 // seconds
}

type layer struct {
	jobs  int
	clock float64 // seconds owed to each job in this window; below the edge, minus the window's age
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

// closeWindow ends the current measurement window at now, adds its results to the totals, and starts the next window.
// One tenant's surplus is another's deficit, so each counts half towards the misplaced time.
func (s *shareMeter) closeWindow(now time.Duration) {
	s.advance(now)
	// Temporarily turn the clocks into prefix sums: each holds its own reading plus those of the layers below it.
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

// advance moves the meter to now, and credits the elapsed time to the partly served layer at the edge.
func (s *shareMeter) advance(now time.Duration) {
	if edge := &s.layers[s.edge]; edge.jobs > 0 {
		edge.clock += (now - s.now).Seconds() * float64(s.slots-s.below) / float64(edge.jobs)
	}
	s.now = now
}

// reading returns the worker time, in seconds, that is owed to a job that has been in layer k since the window began.
func (s *shareMeter) reading(k int) float64 {
	if k < s.edge {
		return s.layers[k].clock + s.windowAge()
	}
	return s.layers[k].clock
}

// resize adds a job to layer k if by is 1, or removes one if by is -1. It then updates the edge, which is the lowest
// layer whose jobs cannot all have a slot. It returns the seconds owed to each job of layer k in this window.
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
