package api

import "time"

// Usage is what a queue, a level or a tenant has done on all agents. The counters only grow, from Since on; take differences for rates.
type Usage struct {
	Since    time.Time `json:"since"`     // when the leader began, or began to count this tenant
	Started  uint64    `json:"started"`   // deliveries
	Ended    uint64    `json:"ended"`     // deliveries that freed their slot, for any reason
	Acked    uint64    `json:"acked"`     // of those
	Failed   uint64    `json:"failed"`    // of those: nacked, rejected, lost or timed out
	TimedOut uint64    `json:"timed_out"` // of the failed
	Crashed  uint64    `json:"crashed"`   // of the failed: ended with their session or agent
	Snoozed  uint64    `json:"snoozed"`   // of the ended
	Cost     uint64    `json:"cost"`      // of the ended, as corrected

	WorkerSeconds  float64 `json:"worker_seconds"`            // slots held, including by jobs that still run
	RunSeconds     float64 `json:"run_seconds"`               // the durations of the ended
	SnoozedSeconds float64 `json:"snoozed_seconds,omitempty"` // the part of RunSeconds that ended in a snooze
	// WaitSeconds adds up how long the started had waited since they were stored, or since they could be retried.
	WaitSeconds float64 `json:"wait_seconds"`
	// AgeSeconds adds up the time since the started were stored, including earlier attempts and backoffs.
	AgeSeconds float64 `json:"age_seconds"`

	// RecentSeconds and RecentStarts are WorkerSeconds and Started with a half-life of half a minute. Divide a tenant's by the queue's for
	// its current share.
	RecentSeconds float64 `json:"recent_worker_seconds"`
	RecentStarts  float64 `json:"recent_started"`
	// RecentEnded, RecentFailed and RecentRunSeconds decay in the same way. Their ratios are the current failure rate and running time,
	// so they leave out deliveries that were snoozed or reached no app.
	RecentEnded      float64 `json:"recent_ended,omitempty"`
	RecentFailed     float64 `json:"recent_failed,omitempty"`
	RecentRunSeconds float64 `json:"recent_run_seconds,omitempty"`
	RecentSnoozed    float64 `json:"recent_snoozed,omitempty"`
	// PeakWaitSeconds and PeakAgeSeconds are the largest terms that WaitSeconds and AgeSeconds gained in the last two to four seconds.
	PeakWaitSeconds float64 `json:"peak_wait_seconds,omitempty"`
	PeakAgeSeconds  float64 `json:"peak_age_seconds,omitempty"`
}
