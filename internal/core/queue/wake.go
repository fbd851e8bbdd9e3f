package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
)

// Wake selects jobs whose backoff or snooze should end.
type Wake struct {
	Key   *string `json:"key,omitempty"` // only this tenant's jobs; nil means all
	After uint64  `json:"after"`         // only greater sequences
	Until uint64  `json:"until"`         // the last sequence; 0 means the newest
}

// Woken counts the jobs that [Queue.Wake] has woken, and those that it has left because they sleep or are delayed.
type Woken struct {
	Woken    int `json:"woken"`
	Sleeping int `json:"sleeping,omitempty"`
	Delayed  int `json:"delayed,omitempty"`
	// Rest selects the jobs that are left for another call, or is nil.
	Rest *Wake `json:"rest,omitempty"`
}

// Wake makes one batch of the selected jobs ready. They keep their attempts, and obey all limits.
func (q *Queue) Wake(now time.Time, w Wake) (done Woken) {
	q.advance(now)
	if w.Until == 0 {
		w.Until = q.Known()
	}
	left := maxPerStep
	for j := range q.Jobs().Ascend(jobs.BackingOff, w.After) {
		switch reason := q.timerOf(j.Seq); {
		case j.Seq > w.Until:
			return done
		case left == 0:
			done.Rest = &w
			return done
		case w.Key != nil && q.keyOf(shareOfJob(j), j.Subject) != *w.Key:
		case reason.Row().Wakes:
			past := q.state.Back[j.Seq].Past
			past.Scope = 0
			q.makeReady(j.Seq, past)
			done.Woken++
		case reason == holds.Delay:
			done.Delayed++
		default:
			done.Sleeping++
		}
		left--
		w.After = j.Seq
	}
	return done
}
