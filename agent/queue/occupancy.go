package queue

import "github.com/fairlead/fairlead/agent/journal"

// Company is the jobs that one process runs together. The zero value has none.
type Company struct {
	Jobs          int
	Slots         int // how many jobs the process can run, as far as is known
	alone         int // jobs that must have no company
	suspectWeight int // the sum of the suspects' weights
}

// Risk is what a job asks of its company.
type Risk struct {
	Isolation journal.Isolation
	Losses    int
}

// Risk returns that of a job.
func (t *Taken) Risk() Risk { return Risk{t.Isolation, t.Losses} }

// weight is how many of a process's slots a job closes to other suspects. Each loss quarters the suspects that run together.
func (r Risk) weight() int {
	if r.Isolation != journal.Suspect {
		return 0
	}
	return 1 << (2 * (min(max(r.Losses, suspectLosses), aloneLosses) - 1))
}

// Exclusive reports whether the process runs a job alone, and takes no other.
func (c *Company) Exclusive() bool { return c.alone > 0 }

// Accepts says which isolated jobs the process can run, unless it is exclusive.
func (c *Company) Accepts() Accepts {
	switch {
	case c.Jobs == 0:
		return AcceptsAlone
	case c.suspectWeight < max(c.Slots, 1):
		return AcceptsSuspect
	}
	return AcceptsShared
}

// Join adds a job. It returns false, and changes nothing, if the process must not run it now.
func (c *Company) Join(r Risk) bool {
	if c.Exclusive() || !c.Accepts().Allows(r.Isolation) {
		return false
	}
	c.add(r, 1)
	c.Slots = max(c.Slots, c.Jobs)
	return true
}

// Leave removes a job that has joined.
func (c *Company) Leave(r Risk) { c.add(r, -1) }

func (c *Company) add(r Risk, n int) {
	c.Jobs += n
	c.suspectWeight += n * r.weight()
	if r.Isolation == journal.Alone {
		c.alone += n
	}
}
