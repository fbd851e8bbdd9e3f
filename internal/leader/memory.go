package leader

import "fmt"

const (
	// minFootprint is the size below which a queue is never named as a reason why memory is short. Most queues are
	// smaller, so their leaders measure nothing.
	minFootprint = 1 << 20
	// A queue is also named only if it holds at least one part in footprintDivisor of the agent's live data.
	footprintDivisor = 20
)

// memoryNeeded returns the memory limit that the agent should have, if it is near its limit and this queue is one of the
// reasons. Otherwise it returns 0.
func (l *leader) memoryNeeded() int64 {
	own := l.q.Footprint().Bytes
	if own < minFootprint || l.m.o.Memory == nil {
		return 0
	}
	use := l.m.o.Memory(l.w.Now())
	if own < use.Live/footprintDivisor {
		return 0
	}
	return use.Needed()
}

func (l *leader) memoryWarning() string {
	needed := l.memoryNeeded()
	if needed == 0 {
		return ""
	}
	f := l.q.Footprint()
	return fmt.Sprintf("the leader %s is near its memory limit, with %d tenants and %d running, sleeping or retrying jobs in queue %s. "+
		"Give every agent that may lead at least %d MiB, and set GOMEMLIMIT to 80 %% of that", l.m.o.Agent, f.Tenants, f.Begun, l.q.Definition().Name, needed>>20)
}
