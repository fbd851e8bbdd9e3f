package api

import "time"

// Overview answers GET /v1/overview, and fills the dashboard: everything of an agent at one time, with rates. The agent takes it while
// somebody looks. All viewers share it.
type Overview struct {
	At          time.Time       `json:"at"`
	TookSeconds float64         `json:"took_seconds"`
	Status      *AgentStatus    `json:"status"`
	Queues      []QueueOverview `json:"queues"`
	// Problem says why some queues are shown as they were before, or not at all; "" when all are as they are now.
	Problem string `json:"problem,omitempty"`
}

// QueueOverview is one queue of an overview. Its figures cover all agents, unless Local is set.
type QueueOverview struct {
	QueueSummary
	FairShare        bool            `json:"fair_share"`
	LevelStats       []LevelOverview `json:"levels"`
	OldestAgeSeconds float64         `json:"oldest_age_seconds"` // of what is not finished
	// WindowSeconds is the time that rates, shares and waits are of; 0 when there is nothing to compare with yet.
	WindowSeconds      float64          `json:"window_seconds"`
	Deliveries         uint64           `json:"deliveries"` // within the window
	DeliveredPerSecond float64          `json:"delivered_per_second"`
	Tenants            []TenantOverview `json:"tenants"`        // those with the most waiting, and those that got the most
	TenantsActive      int              `json:"tenants_active"` // with messages, or deliveries within the window
	Rest               TenantsOverview  `json:"rest"`           // the tenants that are not listed
	Quiet              TenantsOverview  `json:"quiet"`
	Noisy              TenantsOverview  `json:"noisy"`  // those with far more waiting, or far more worker time, than others
	Latest             []DeadLetter     `json:"latest"` // dead letters, the last one first; on the dashboard only
	AsOf               time.Time        `json:"as_of"`  // older than the overview when the queue could not be looked at since
	Warnings           []string         `json:"warnings,omitempty"`
	ShareBy            string           `json:"share_by,omitempty"` // turns, time or cost; "" without fair share
	Leader             string           `json:"leader,omitempty"`
	// Local is true while an older agent leads: deliveries and waits are then this agent's only, and Work is empty.
	Local bool `json:"local,omitempty"`
	Work  Work `json:"work,omitzero"`
}

// Work describes the recent attempts of a queue or of some of its tenants, with a half-life of half a minute.
type Work struct {
	TimeShare float64 `json:"time_share"` // of the queue's worker time, 0 to 1
	CostShare float64 `json:"cost_share"` // of the cost that was settled within the overview's window, 0 to 1
	// Measured is false if no attempt has ended for minutes. FailureRate and RunSeconds are 0 then.
	Measured    bool    `json:"measured"`
	FailureRate float64 `json:"failure_rate"` // of the attempts that ended, 0 to 1
	RunSeconds  float64 `json:"run_seconds"`  // their mean duration
	// These three are rates within the overview's window. A snooze is neither done nor an attempt.
	DonePerSecond    float64 `json:"done_per_second,omitempty"`
	SnoozedPerSecond float64 `json:"snoozed_per_second,omitempty"`
	CostPerSecond    float64 `json:"cost_per_second,omitempty"`
}

// Moment is what a queue did since the moment before, over all agents. The counts are the peaks of that time.
type Moment struct {
	At                 time.Time `json:"at"`
	Waiting            int       `json:"waiting"`
	InFlight           int       `json:"in_flight"`
	DeliveredPerSecond float64   `json:"delivered_per_second"`
	FailedPerSecond    float64   `json:"failed_per_second"`
	Retrying           int       `json:"retrying"`
}

// LevelOverview is one level of a queue.
type LevelOverview struct {
	LevelStat
	DeliveredPerSecond float64 `json:"delivered_per_second"`
}

// TenantOverview is one tenant of a queue.
type TenantOverview struct {
	Key       string  `json:"key"`
	Noisy     bool    `json:"noisy"`
	Paused    bool    `json:"paused,omitempty"`
	Waiting   uint64  `json:"waiting"`
	InFlight  uint64  `json:"in_flight"`
	Weight    float64 `json:"weight"`
	PerSecond float64 `json:"delivered_per_second"`
	// Share is its part of the deliveries within the window that were not snoozed, Fair its part of the weights of all tenants that are active.
	Share float64 `json:"share"`
	Fair  float64 `json:"fair_share"`
	// WaitedSeconds is how long its deliveries within the window had waited since they were published, on average, retries included;
	// LongestSeconds is the longest; OldestAgeSeconds is the age of its oldest message that is not finished, -1 when it was not looked at.
	WaitedSeconds    float64 `json:"waited_seconds"`
	LongestSeconds   float64 `json:"longest_wait_seconds"`
	OldestAgeSeconds float64 `json:"oldest_age_seconds"`
	Retrying         uint64  `json:"retrying,omitempty"` // back off or are snoozed
	Plan             string  `json:"plan,omitempty"`
	Work             Work    `json:"work,omitzero"`
	CostLeft         *int64  `json:"cost_left,omitempty"` // as in [KeyStat]
	// Outsized is set instead of Noisy on a tenant with a large backlog that gets less than its fair share. It is not quiet either.
	Outsized bool `json:"outsized,omitempty"`
}

// TenantsOverview is several tenants together. The waits of the quiet and the noisy leave out backoffs, which no neighbour causes.
type TenantsOverview struct {
	Tenants          int     `json:"tenants"`
	Waiting          uint64  `json:"waiting"`
	Deliveries       uint64  `json:"deliveries"`
	PerSecond        float64 `json:"delivered_per_second"`
	Share            float64 `json:"share"`
	Fair             float64 `json:"fair_share"`
	WaitedSeconds    float64 `json:"waited_seconds"`
	LongestSeconds   float64 `json:"longest_wait_seconds"`
	OldestAgeSeconds float64 `json:"oldest_age_seconds"` // of those that are listed; -1 when none was looked at
	Work             Work    `json:"work,omitzero"`
}
