package spare

import (
	"math"

	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// minSlowStartSlots is the smallest fleet that the slow start can divide.
	minSlowStartSlots = 2
	// minSlotsKeptFromQuickJobs is the smallest fleet in which the slow start keeps slots from a quick backlog too. In a
	// smaller one, an idle slot would cost more than a tenth of the throughput.
	minSlotsKeptFromQuickJobs = 10
	// recentFactor says for how many times its own duration the outcome of a slow job is recent.
	recentFactor = 2
)

// Unlimited is the result of [Rule.Starts] for a tenant whose next jobs the slow start does not limit.
const Unlimited = math.MaxInt32

// NoteOutcome records whether a job that has ended was a success. Only a slow job changes the tenant's trust.
func (t *Tenant) NoteOutcome(started, now journal.Instant, succeeded bool) {
	took := now.Sub(started)
	if took < QuickJob {
		return
	}
	if t.trusted != succeeded {
		t.trusted, t.recentUntil = succeeded, 0
	}
	t.recentUntil = max(t.recentUntil, now.Add(recentFactor*took))
}

// HasFailed reports whether the tenant's last slow job has failed recently.
func (t *Tenant) HasFailed(now journal.Instant) bool { return !t.trusted && now < t.recentUntil }

// Doubtful returns how many of the tenant's running jobs may never end, as of the last [Rule.Update].
func (t *Tenant) Doubtful() int { return int(t.doubtful) }

// Doubtful returns how many of the queue's running jobs may never end.
func (r *Rule) Doubtful() int { return r.doubtful }

// updateDoubtful recounts the tenant's doubtful jobs.
func (r *Rule) updateDoubtful(now journal.Instant, t *Tenant, a Activity) {
	if a.Running+a.Waiting == 0 || now >= t.recentUntil {
		t.trusted, t.recentUntil = false, 0
	}
	doubtful := a.Running
	if t.trusted {
		doubtful = 0
	} else if t.earned > 0 {
		doubtful = min(int(t.slowJobs), a.Running)
	}
	r.doubtful += doubtful - t.Doubtful()
	t.doubtful = int32(doubtful)
}

// Limit returns how many doubtful jobs the tenant may run: half of the slots that the others' doubtful jobs leave,
// rounded up, and at least few.
func (r *Rule) Limit(t *Tenant, q Request) int {
	left := q.Usable - (r.doubtful - t.Doubtful())
	return max((left+1)/2, Few(q.Slots))
}

// Starts returns how many more jobs the slow start lets the tenant start now. With 0, the tenant is held.
func (r *Rule) Starts(now journal.Instant, t *Tenant, q Request) int {
	if !r.SlowStart || q.Slots < minSlowStartSlots || !r.HasOthers(now, q.Key) {
		return Unlimited
	}
	starts := r.Limit(t, q) - t.Doubtful()
	if starts > 0 && (t.trusted || t.earned > 0) { // its next jobs are not doubtful
		return Unlimited
	}
	return max(starts, Few(q.Slots)-q.Running, 0)
}
