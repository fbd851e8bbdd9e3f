package capsule

import (
	"slices"
	"time"
)

// SetQueues adds queues to the capsule and puts all in a new order. names must contain those that it has.
// A new queue is passed over until it is defined.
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
