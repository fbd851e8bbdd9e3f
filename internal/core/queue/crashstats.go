package queue

// crashStats counts the recent deliveries of a tenant, or of the whole queue, by outcome: lost in a worker crash, or
// settled by an ack, a nack, a reject, a snooze or a timeout. The counts are not written to the journal. Losing them is
// safe, because they only influence which jobs run in isolation, and never make a job fail.
type crashStats struct{ lost, settled int }

const (
	// The counts of a tenant, and those of the queue, are halved when their sum reaches these values.
	tenantStatsWindow = 32
	queueStatsWindow  = 256
	// A tenant is an outlier if its ratio of lost to settled deliveries is more than outlierFactor times the queue's
	// ratio.
	outlierFactor = 2
)

// record counts one delivery, either as lost in a crash or as settled. When the sum of the two counts reaches the
// window size, it halves both, so that old deliveries weigh less.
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

// isOutlier reports whether a tenant loses most of its deliveries to crashes, and does so at a far higher rate than the
// queue as a whole. The receiver holds the tenant's statistics, and the argument holds the queue's.
func (o crashStats) isOutlier(all crashStats) bool {
	return o.lost > o.settled && o.lost*all.settled > outlierFactor*all.lost*o.settled
}
