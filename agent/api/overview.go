package api

import "time"

// Overview is the response to GET /v1/overview, and the data behind the dashboard. It is a snapshot of an agent and its
// queues, with rates. The agent collects it only while there are viewers, and all viewers share it.
type Overview struct {
	At          time.Time       `json:"at"`
	TookSeconds float64         `json:"took_seconds"`
	Status      *AgentStatus    `json:"status"`
	Queues      []QueueOverview `json:"queues"`
	// Problem says why the data of some queues is stale or missing. It is "" if all data is current.
	Problem string `json:"problem,omitempty"`
}

// QueueOverview holds the figures of one queue in an [Overview]. They cover all agents, unless Local is set.
type QueueOverview struct {
	QueueSummary
	Pause            *Said           `json:"pause,omitempty"` // who paused the queue, and why
	PausedKinds      []PausedKind    `json:"paused_kinds,omitempty"`
	FairShare        bool            `json:"fair_share"`
	LevelStats       []LevelOverview `json:"levels"`
	OldestAgeSeconds float64         `json:"oldest_age_seconds"` // the age of the oldest unfinished job
	// WindowSeconds is the period over which rates, shares and waits are measured. It is 0 until there is an earlier
	// sample to compare with.
	WindowSeconds      float64          `json:"window_seconds"`
	Deliveries         uint64           `json:"deliveries"` // within the window
	DeliveredPerSecond float64          `json:"delivered_per_second"`
	Tenants            []TenantOverview `json:"tenants"`        // the tenants with the most waiting jobs, and those served most
	TenantsActive      int              `json:"tenants_active"` // the number of tenants with jobs, or with deliveries within the window
	Rest               TenantsOverview  `json:"rest"`           // the tenants that are not listed
	Quiet              TenantsOverview  `json:"quiet"`
	Noisy              TenantsOverview  `json:"noisy"`  // the tenants with far more waiting jobs or worker time than others
	Latest             []DeadLetter     `json:"latest"` // the latest dead letters, newest first; on the dashboard only
	AsOf               time.Time        `json:"as_of"`  // earlier than the overview's time if the queue could not be queried since
	Warnings           []string         `json:"warnings,omitempty"`
	ShareBy            string           `json:"share_by,omitempty"` // turns, time or cost; "" without fair share
	// SlotRemedies says what would help if a noisy tenant's slow jobs held the slots. It is "" while no tenant is noisy.
	SlotRemedies string `json:"slot_remedies,omitempty"`
	Leader       string `json:"leader,omitempty"`
	Work         Work   `json:"work,omitzero"`
	// Kinds lists the busiest and the most failing of KindsTotal kinds, and all paused ones, by recent worker time.
	Kinds      []KindStat `json:"kinds,omitempty"`
	KindsTotal int        `json:"kinds_total,omitempty"`
	Culprit    *Culprit   `json:"culprit,omitempty"` // nil if no single kind stands out
	// UnlistedTimeShares has the shares of recent worker time of the busiest tenants that Tenants lacks, by key. A
	// tenant's share outlasts its jobs; see [Work].
	UnlistedTimeShares map[string]float64 `json:"unlisted_time_shares,omitempty"`
}

// Work summarizes the worker time, cost and failures of recent jobs, for a queue or for some of its tenants. An
// attempt's influence on the figures decays with a half-life of 30 seconds.
type Work struct {
	TimeShare float64 `json:"time_share"` // the share of the queue's worker time, 0 to 1
	CostShare float64 `json:"cost_share"` // the share of the cost settled within the overview's window, 0 to 1
	// Measured is false if no attempt has ended for minutes. FailureRate and RunSeconds are 0 then.
	Measured    bool    `json:"measured"`
	FailureRate float64 `json:"failure_rate"` // the fraction of ended attempts that failed, 0 to 1
	RunSeconds  float64 `json:"run_seconds"`  // the mean duration of the ended attempts
	// These three rates are measured over the overview's window. A snooze counts neither as done nor as an attempt.
	DonePerSecond    float64 `json:"done_per_second,omitempty"`
	SnoozedPerSecond float64 `json:"snoozed_per_second,omitempty"`
	CostPerSecond    float64 `json:"cost_per_second,omitempty"`
}

// Moment is one point in a time series of a queue's activity across all agents. It covers the interval since the
// previous point. Its job counts are the highest values seen in that interval.
type Moment struct {
	At                 time.Time `json:"at"`
	Waiting            int       `json:"waiting"`
	InFlight           int       `json:"in_flight"`
	DeliveredPerSecond float64   `json:"delivered_per_second"`
	FailedPerSecond    float64   `json:"failed_per_second"`
	Retrying           int       `json:"retrying"`
}

// LevelOverview holds the figures of one priority level in a [QueueOverview].
type LevelOverview struct {
	LevelStat
	DeliveredPerSecond float64 `json:"delivered_per_second"`
	// DelayedRetries is how many of the Delayed jobs are a framework's retries. Retrying does not include them. It can
	// be a few seconds old, and is 0 if the queue has over 100,000 delayed jobs.
	DelayedRetries uint64 `json:"delayed_retries,omitempty"`
}

// TenantOverview holds the figures of one tenant in a [QueueOverview].
type TenantOverview struct {
	Key       string  `json:"key"`
	Noisy     bool    `json:"noisy"`
	Paused    bool    `json:"paused,omitempty"`
	Waiting   uint64  `json:"waiting"`
	InFlight  uint64  `json:"in_flight"`
	Weight    float64 `json:"weight"`
	PerSecond float64 `json:"delivered_per_second"`
	// Share is the tenant's fraction of the deliveries within the window, excluding snoozed ones. Fair is its fraction
	// of the total weight of all active tenants.
	Share float64 `json:"share"`
	Fair  float64 `json:"fair_share"`
	// WaitedSeconds is the mean time from publish to delivery for the tenant's deliveries within the window, including
	// retries. LongestSeconds is the maximum of that time. OldestAgeSeconds is the age of the tenant's oldest
	// unfinished job, or -1 if that was not measured.
	WaitedSeconds    float64 `json:"waited_seconds"`
	LongestSeconds   float64 `json:"longest_wait_seconds"`
	OldestAgeSeconds float64 `json:"oldest_age_seconds"`
	Retrying         uint64  `json:"retrying,omitempty"`        // the number of jobs that are backing off, snoozed or paused
	PausedJobs       uint64  `json:"paused_jobs,omitempty"`     // as in [LevelStat]
	DelayedRetries   uint64  `json:"delayed_retries,omitempty"` // as in [LevelOverview]
	Plan             string  `json:"plan,omitempty"`
	Work             Work    `json:"work,omitzero"`
	CostLeft         *int64  `json:"cost_left,omitempty"` // as in [KeyStat]
	// Outsized is set instead of Noisy for a tenant that has a large backlog but gets less than its fair share. Such a
	// tenant does not count as quiet either.
	Outsized bool `json:"outsized,omitempty"`
}

// TenantsOverview holds the combined figures of a group of tenants, such as the noisy tenants (those with a large
// backlog or long jobs) or the quiet ones. For these two groups, the waiting times exclude retry backoffs, because a
// backoff is not caused by other tenants.
type TenantsOverview struct {
	Tenants          int     `json:"tenants"`
	Waiting          uint64  `json:"waiting"`
	Deliveries       uint64  `json:"deliveries"`
	PerSecond        float64 `json:"delivered_per_second"`
	Share            float64 `json:"share"`
	Fair             float64 `json:"fair_share"`
	WaitedSeconds    float64 `json:"waited_seconds"`
	LongestSeconds   float64 `json:"longest_wait_seconds"`
	OldestAgeSeconds float64 `json:"oldest_age_seconds"` // among the listed tenants; -1 if it was measured for none
	Work             Work    `json:"work,omitzero"`
}
