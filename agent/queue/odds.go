package queue

// odds counts how the latest deliveries of a tenant, or of the queue, have ended. They live in the leader's memory only: they choose
// which suspect is tried first, and never give a job up.
type odds struct{ lost, settled int }

const (
	// The counts are halved when they reach these sums.
	tenantMemory = 32
	queueMemory  = 256
	// A tenant stands out if it has lost this many times more deliveries for each settled one than the queue has.
	oddFactor = 2
)

func (o *odds) note(lost bool, memory int) {
	if lost {
		o.lost++
	} else {
		o.settled++
	}
	if o.lost+o.settled >= memory {
		o.lost, o.settled = o.lost/2, (o.settled+1)/2
	}
}

// exceed reports whether a tenant loses most of its deliveries, and far more of them than others do.
func (o odds) exceed(all odds) bool {
	return o.lost > o.settled && o.lost*all.settled > oddFactor*all.lost*o.settled
}
