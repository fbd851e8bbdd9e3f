package capsule

import (
	"time"

	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// Name returns the capsule's name.
func (c *Capsule) Name() string { return c.o.Name }

// Reserve keeps a slot for a job of the named queue that the agent is about to adopt, even if the capsule is full. The
// capsule takes no job of that queue until the returned function is called. Call it once, on the goroutine of the queue's
// member, with the adopted job, or with nil if the leader has refused.
func (c *Capsule) Reserve(queue string) (finish func(*inflight.Job)) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.adopting++ })
	return func(j *inflight.Job) {
		c.updateSource(queue, func(s *source, _ time.Time) {
			if s.adopting--; j != nil {
				j.AssignAdopted(&s.load)
			}
		})
	}
}

// adoptedJobs returns how many jobs the capsule has adopted, or is adopting.
func (c *Capsule) adoptedJobs() (n int) {
	for _, s := range c.sources {
		n += s.adopting + s.load.Adopted()
	}
	return n
}
