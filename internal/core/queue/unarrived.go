package queue

import (
	"slices"
	"time"
)

const (
	// notArrived is the error of a delivery that has reached no app.
	notArrived = "it did not arrive"
	// maxUnarrived is how often a job returns unspent from an agent that was killed. The job may be what kills them.
	maxUnarrived = 5
)

// Delivered says which jobs an agent process that has ended may have written to its apps: the listed ones, and those of all
// takes up to Floor.
type Delivered struct {
	Boot  string    `json:"boot"`
	Floor uint64    `json:"floor,omitempty"`
	Jobs  []Holding `json:"jobs,omitempty"`
}

// ReturnUnarrived requeues the other jobs that were sent to that process, without using an attempt. A job that the process
// has adopted had reached an app before, so it stays. The result is false if the call must be repeated for further jobs.
func (q *Queue) ReturnUnarrived(now time.Time, d *Delivered) (done bool) {
	q.advance(now)
	noted := make(map[Holding]bool, len(d.Jobs))
	for _, job := range d.Jobs {
		noted[job] = true
	}
	left := maxPerStep
	for _, seq := range slices.Collect(q.Jobs().HeldBy(d.Boot)) {
		r, _ := q.jobs.Delivery(seq)
		if r.Token() != r.Delivery || r.Take <= d.Floor || noted[Holding{Seq: seq, Take: r.Take}] || r.Past.Unarrived >= maxUnarrived {
			continue
		}
		if left == 0 {
			return false
		}
		left--
		r.Past.Unarrived++
		q.endDelivery(&r, Settlement{Seq: seq, Result: Unused, Reason: notArrived})
	}
	return true
}
