package queue

// crashStats counts how the latest deliveries of a tenant, or of the queue, have ended. They live in the leader's memory only: they choose
// which suspect is tried first, and never give a job up.
type crashStats struct{ lost, settled int }

const (
	// The counts are halved when they reach these sums.
	tenantStatsWindow = 32
	queueStatsWindow  = 256
	// A tenant stands out if it has lost this many times more deliveries for each settled one than the queue has.
	outlierFactor = 2
)

func (o *crashStats) record(lost bool, window int) {
	if lost {
		o.lost++
	} else {
		o.settled++
	}
	if o.lost+o.settled >= window {
		o.lost, o.settled = o.lost/2, (o.settled+1)/2
	}
}

// isOutlier reports whether a tenant loses most of its deliveries, and far more of them than others do.
func (o crashStats) isOutlier(all crashStats) bool {
	return o.lost > o.settled && o.lost*all.settled > outlierFactor*all.lost*o.settled
}
