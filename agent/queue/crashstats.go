package queue

// crashStats counts how many recent deliveries of a tenant, or of the whole queue, were lost in worker crashes and how
// many were settled. The counts are not journalled. That is safe, because they only influence which jobs run in
// isolation, and never make a job fail.
type crashStats struct{ lost, settled int }

const (
	// The counts of a tenant, and those of the queue, are halved when their sum reaches these values.
	tenantStatsWindow = 32
	queueStatsWindow  = 256
	// A tenant is an outlier if its ratio of lost to settled deliveries is more than outlierFactor times the queue's
	// ratio.
	outlierFactor = 2
)

// record counts one delivery as lost or settled. It halves both counts when their sum reaches window, so that old
// deliveries fade.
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

// isOutlier reports whether a tenant with these statistics loses most of its deliveries to crashes, and loses far more
// of them than the whole queue, whose statistics are all.
func (o crashStats) isOutlier(all crashStats) bool {
	return o.lost > o.settled && o.lost*all.settled > outlierFactor*all.lost*o.settled
}
