package api

import "time"

// Usage holds the delivery counters of a queue, a priority level or a tenant, across all agents. The counters start at
// Since and only increase, so subtract two samples to get a rate.
type Usage struct {
	Since    time.Time `json:"since"`     // when the leader took over, or began to count this tenant
	Started  uint64    `json:"started"`   // deliveries
	Ended    uint64    `json:"ended"`     // deliveries that freed their slot, for any reason
	Acked    uint64    `json:"acked"`     // ended deliveries that were acked
	Failed   uint64    `json:"failed"`    // ended deliveries that were nacked, rejected, lost or timed out
	TimedOut uint64    `json:"timed_out"` // failed deliveries that timed out
	Crashed  uint64    `json:"crashed"`   // failed deliveries whose session or agent ended
	Snoozed  uint64    `json:"snoozed"`   // ended deliveries that were snoozed
	Cost     uint64    `json:"cost"`      // the total cost of the ended deliveries, after corrections

	WorkerSeconds  float64 `json:"worker_seconds"`            // the total time that jobs occupied slots, including running jobs
	RunSeconds     float64 `json:"run_seconds"`               // the total duration of the ended deliveries
	SnoozedSeconds float64 `json:"snoozed_seconds,omitempty"` // the part of RunSeconds that ended in a snooze
	// WaitSeconds is the total time that the started jobs had waited, since they were stored or since they became ready
	// for a retry.
	WaitSeconds float64 `json:"wait_seconds"`
	// AgeSeconds is the total age of the started jobs at their start. It includes earlier attempts and backoffs.
	AgeSeconds float64 `json:"age_seconds"`

	// RecentSeconds and RecentStarts are like WorkerSeconds and Started, but decay with a half-life of 30 seconds.
	// Divide a tenant's value by the queue's value to get the tenant's current share.
	RecentSeconds float64 `json:"recent_worker_seconds"`
	RecentStarts  float64 `json:"recent_started"`
	// RecentEnded, RecentFailed and RecentRunSeconds also decay with a half-life of 30 seconds. Their ratios give the
	// current failure rate and mean running time, so they exclude deliveries that were snoozed or never reached an app.
	RecentEnded      float64 `json:"recent_ended,omitempty"`
	RecentFailed     float64 `json:"recent_failed,omitempty"`
	RecentRunSeconds float64 `json:"recent_run_seconds,omitempty"`
	RecentSnoozed    float64 `json:"recent_snoozed,omitempty"`
	// PeakWaitSeconds and PeakAgeSeconds are the longest wait and the greatest age of any job that started in the last
	// two to four seconds.
	PeakWaitSeconds float64 `json:"peak_wait_seconds,omitempty"`
	PeakAgeSeconds  float64 `json:"peak_age_seconds,omitempty"`
}
