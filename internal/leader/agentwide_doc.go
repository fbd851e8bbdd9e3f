// This file holds the counters that the queues of one agent share. Each queue makes its decisions on its own
// goroutine, without locks. These types are the only state that the queues share, and they never block for longer than
// an update takes.

package leader
