package eventstream

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// lossReportPeriod is how long lost events stay in the report after the latest loss.
	lossReportPeriod = 24 * time.Hour
	// lagWarning is the lag from which the agent's status shows a warning.
	lagWarning = time.Minute
)

// Report is the leader's latest measurement of a queue's event lag and loss. The zero value describes a queue that
// keeps up and has lost nothing.
type Report struct {
	Backlog Backlog `json:"backlog,omitzero"`
	// Lost counts the events that were dropped before they were copied. LostAt is when a loss was last seen or
	// suspected.
	Lost   uint64    `json:"lost,omitempty"`
	LostAt time.Time `json:"lost_at,omitzero"`
	// Skipped describes the events that JetStream skipped the last time the event stream lost its newest messages.
	Skipped Skipped `json:"skipped,omitzero"`
}

// Backlog describes the events that are waiting to be copied into a queue. The zero value means that none are waiting.
type Backlog struct {
	Count    uint64    `json:"count"`
	Oldest   uint64    `json:"oldest"` // the sequence of the oldest waiting event
	OldestAt time.Time `json:"oldest_at"`
	// Last is the event stream's last sequence, and Copies is the number of events that the queue had received. Both
	// are from the time of the count.
	Last   uint64 `json:"last"`
	Copies uint64 `json:"copies"`
}

// reportKey returns the key of a queue's report in the coordination bucket. The key has three dot-separated tokens so
// that the report reaches every agent, because agents watch all keys of that form.
func reportKey(queue string) string { return "events." + queue + ".report" }

// Report returns the latest measurement of a queue's event lag and loss. It reads this agent's copy of the coordination
// bucket.
func (s *Stream) Report(queue string) (r Report) {
	entry, _ := s.Bucket.Get(reportKey(queue))
	_ = json.Unmarshal(entry.Value, &r) // the leader replaces a damaged record
	return r
}

// clearExpiredLoss resets the count of lost events once the latest loss is older than lossReportPeriod.
func (r *Report) clearExpiredLoss(now time.Time) {
	if now.Sub(r.LostAt) > lossReportPeriod {
		r.Lost, r.LostAt = 0, time.Time{}
	}
}

// Status converts the report to the API's description of a queue's subscription.
func (r Report) Status(queue string, patterns []string, now time.Time) api.Subscription {
	r.clearExpiredLoss(now)
	s := api.Subscription{Queue: queue, Topics: patterns, Lag: r.Backlog.Count, AgedOut: r.Lost, AgedOutAt: r.LostAt}
	if s.Lag > 0 {
		s.LagSeconds = max(now.Sub(r.Backlog.OldestAt), 0).Seconds()
	}
	return s
}

// Warnings returns messages for the operator about the queue's lag, and about lost or skipped events.
func (r Report) Warnings(queue string, now time.Time) (warnings []string) {
	const advice = "add workers, raise the queue's limits, or raise events.max_age and events.max_bytes"
	r.clearExpiredLoss(now)
	if lag := now.Sub(r.Backlog.OldestAt); r.Backlog.Count > 0 && lag >= lagWarning {
		warnings = append(warnings, fmt.Sprintf("queue %s lags behind its events. Some events have waited for over a minute to be copied into the "+
			"queue. The usual cause is a full queue. Add workers, or raise the queue's limits", queue))
	}
	switch {
	case r.Lost > 0:
		warnings = append(warnings, fmt.Sprintf("queue %s has lost events: %d aged out before they were copied into the queue; %s", queue, r.Lost, advice))
	case !r.LostAt.IsZero():
		warnings = append(warnings, fmt.Sprintf("queue %s may have lost events: some events aged out while the queue was behind; %s", queue, advice))
	}
	if at := r.Skipped.NoticedAt; !at.IsZero() && now.Sub(at) <= lossReportPeriod {
		warnings = append(warnings, fmt.Sprintf("queue %s: the event stream has lost its newest events, as after a power cut, and reuses their "+
			"sequence numbers. The queue still gets all new events, but some arrive late and out of order", queue))
	}
	return warnings
}
