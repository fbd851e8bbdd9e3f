package estimate

import (
	"math"
	"time"
)

const (
	// maxArrivalLoad is the largest part of the slots that future jobs are assumed to take. A recent flood would
	// otherwise predict that the job never starts.
	maxArrivalLoad = 0.9
	// maxWait is the longest wait that is predicted, in seconds: about ten years.
	maxWait = 3e8
	// precision is the relative error at which the bisection stops.
	precision = 1e-3
)

// Line describes what a waiting job has to wait for. All times are in seconds.
type Line struct {
	Ahead      float64 // the earlier jobs of the job's own tenant and level
	JobSeconds float64 // the mean time of that tenant's jobs
	Limits     []Limit // of that tenant
	// Urgent counts that tenant's waiting jobs of higher levels. They use up its limits, and Others has their work.
	Urgent float64

	Others      []Group
	QueueLimits []Limit
	Slots       float64 // how many jobs run at once; must be positive
}

// Group is another tenant of the job's level or of a higher one, or the sum of several.
type Group struct {
	Waiting    float64
	Arrivals   float64 // jobs per second
	JobSeconds float64
	// Turns is how many of the group's jobs can start before the job. It is infinite for a higher level.
	Turns  float64
	Limits []Limit
}

// Limit bounds how many jobs can start. None can before the time Delay. Then Burst jobs can start at once, and further
// jobs at the rate PerSecond, which must be positive.
type Limit struct{ Delay, Burst, PerSecond float64 }

// allowed returns how many jobs the limits allow to start within the given time.
func allowed(limits []Limit, seconds float64) float64 {
	jobs := math.Inf(1)
	for _, l := range limits {
		if seconds < l.Delay {
			return 0
		}
		jobs = min(jobs, l.Burst+l.PerSecond*(seconds-l.Delay))
	}
	return jobs
}

// Place returns how many of the jobs that wait now start before the job. It ignores arrivals and limits.
func (l *Line) Place() int {
	jobs := l.Ahead
	for _, g := range l.Others {
		jobs += min(g.Waiting, g.Turns)
	}
	return int(math.Round(jobs))
}

// Wait returns the time until the job starts.
func (l *Line) Wait() time.Duration {
	early, late := 0.0, precision
	for late < maxWait && !l.startsWithin(late) {
		early, late = late, 2*late
	}
	for late-early > precision*max(late, 1) {
		if middle := (early + late) / 2; l.startsWithin(middle) {
			late = middle
		} else {
			early = middle
		}
	}
	return time.Duration(late * float64(time.Second))
}

// startsWithin reports whether the job, and all jobs that go before it, can start within the given time.
func (l *Line) startsWithin(seconds float64) bool {
	own := l.Ahead + 1 // the job itself has to wait for a slot too
	jobs, work, futureWork := own, own*l.JobSeconds, 0.0
	for _, g := range l.Others {
		n := min(g.Waiting+g.Arrivals*seconds, g.Turns, allowed(g.Limits, seconds))
		waiting := min(n, g.Waiting)
		jobs += waiting
		work += waiting * g.JobSeconds
		futureWork += (n - waiting) * g.JobSeconds
	}
	capacity := l.Slots * seconds
	return work+min(futureWork, maxArrivalLoad*capacity) <= capacity && own+l.Urgent <= allowed(l.Limits, seconds) && jobs <= allowed(l.QueueLimits, seconds)
}

// TurnsBefore returns how many turns a tenant gets before a job's turn, under stride scheduling. The tenant's next turn
// comes at the virtual time pass, and each turn advances that time by stride. The job's turn comes at the virtual time
// jobPass. older says whether the tenant wins a tie, because its next job was published first.
func TurnsBefore(jobPass, pass, stride float64, older bool) float64 {
	const rounding = 1e-6
	turns := (jobPass - pass) / stride
	if older {
		return max(math.Floor(turns+rounding)+1, 0)
	}
	return max(math.Ceil(turns-rounding), 0)
}
