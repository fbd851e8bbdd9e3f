package queue

import "github.com/fairlead/fairlead/internal/core/journal"

// Company tracks the occupancy of one worker process. It counts the jobs that the worker is running, and decides
// whether a job that is suspected of crashing workers can run beside them. The zero value is an idle worker.
type Company struct {
	Jobs          int
	Slots         int // how many jobs the process can run, as far as is known
	alone         int // how many of the jobs must run alone
	suspectWeight int // the sum of Risk.weight over the jobs
}

// Risk holds the parts of a job's crash history that decide which other jobs may run in the same worker process.
type Risk struct {
	Isolation journal.Isolation
	Losses    int
}

// Risk returns the job's degree of isolation and its number of deliveries lost in crashes.
func (t *Taken) Risk() Risk { return Risk{t.Isolation, t.Losses} }

// weight returns how many of a worker's slots a job that is suspected of crashing workers makes unavailable to other
// suspected jobs. It returns 0 if the job is not a suspect. The weight quadruples with each delivery that the job has
// lost in a crash, so only a quarter as many suspects run together after each loss.
func (r Risk) weight() int {
	if r.Isolation != journal.Suspect {
		return 0
	}
	return 1 << (2 * (min(max(r.Losses, suspectLosses), aloneLosses) - 1))
}

// Exclusive reports whether the worker is running a job that must run alone, and therefore accepts no other job.
func (c *Company) Exclusive() bool { return c.alone > 0 }

// Accepts returns which isolated jobs the worker can take now. The result is meaningless while [Company.Exclusive] is
// true.
func (c *Company) Accepts() Accepts {
	switch {
	case c.Jobs == 0:
		return AcceptsAlone
	case c.suspectWeight < max(c.Slots, 1):
		return AcceptsSuspect
	}
	return AcceptsShared
}

// Join adds a job with risk r to the worker. It returns false, and changes nothing, if the worker must not run that job
// now.
func (c *Company) Join(r Risk) bool {
	if c.Exclusive() || !c.Accepts().Allows(r.Isolation) {
		return false
	}
	c.add(r, 1)
	c.Slots = max(c.Slots, c.Jobs)
	return true
}

// Leave removes a job that [Company.Join] added with the same risk.
func (c *Company) Leave(r Risk) { c.add(r, -1) }

func (c *Company) add(r Risk, n int) {
	c.Jobs += n
	c.suspectWeight += n * r.weight()
	if r.Isolation == journal.Alone {
		c.alone += n
	}
}
