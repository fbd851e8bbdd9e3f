package capsule

import (
	"slices"
	"time"
)

// SetQueues adds queues to the capsule, and orders all queues as in names. names must include every queue that the
// capsule already has. A new queue is skipped until Define is called for it.
func (c *Capsule) SetQueues(names []string, seat func(queue string) Seat) {
	c.update(func(time.Time) {
		sources := make([]*source, len(names))
		for i, name := range names {
			if at := slices.IndexFunc(c.sources, func(s *source) bool { return s.name == name }); at >= 0 {
				sources[i] = c.sources[at]
			} else {
				sources[i] = &source{name: name, seat: seat(name)}
			}
		}
		c.sources = sources
	})
}
