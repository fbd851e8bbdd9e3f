package api

import "time"

// The sources of a tenant's plan, from the highest precedence to the lowest.
const (
	PlanOverride = "override" // assigned by an operator
	PlanConfig   = "config"   // listed under tenants in the configuration file
	PlanMessages = "messages" // named by the latest publish
	PlanDefault  = "default"
)

// KeyPlan reports the plan that applies to one tenant. It is the response to GET, PUT and DELETE
// /v1/queues/{queue}/keys/{key}/plan.
type KeyPlan struct {
	Queue string `json:"queue"`
	Key   string `json:"key"`
	Plan  string `json:"plan"`                // "" if the tenant has no plan
	From  string `json:"plan_from,omitempty"` // absent without a plan
	Said         // set only for an override
}

// KeyPlans is the response to PUT and DELETE /v1/keys/{key}/plan, which change a tenant's plan in all queues.
type KeyPlans struct {
	Key  string `json:"key"`
	Plan string `json:"plan"` // "" after DELETE
	// Queues lists, by name, the queues in which PUT has assigned the plan, or from which DELETE has removed an
	// assignment.
	Queues []string `json:"queues"`
	// RemovedFrom lists the queues that do not define the plan, and from which PUT has removed an older assignment.
	RemovedFrom []string `json:"removed_from,omitempty"`
}

// Tenant is the response to GET /v1/queues/{queue}/keys/{key}. The call succeeds for any key, even one that has never
// published a job.
type Tenant struct {
	Queue string `json:"queue"`
	KeyStat
	PlanFrom string `json:"plan_from,omitempty"`
	Delayed  uint64 `json:"delayed"`
	Dead     uint64 `json:"dead"`
	Pause    *Said  `json:"pause,omitempty"` // who paused the tenant, and why
	// InFlightLimit is how many of the tenant's jobs may run at once. 0 means no limit.
	InFlightLimit int      `json:"in_flight_limit,omitempty"`
	Budgets       []Budget `json:"budgets"`
	// Storage lists what the tenant holds of each store. It is absent without fair_share.storage.
	Storage []Holding `json:"storage,omitempty"`
	// HeldBack lists every rule that keeps the tenant's jobs from starting now, even if it has no waiting jobs. The
	// tenant's own rules come first, followed by the queue's.
	HeldBack []HeldBack `json:"held_back"`
}

// Budget reports how much of a tenant's rate limit or cost limit is left.
type Budget struct {
	Name  string `json:"name"`  // HeldByRate or HeldByCostRate
	Limit int64  `json:"limit"` // the amount allowed in each period
	Per   string `json:"per"`   // second | minute | hour | day
	Most  int64  `json:"most"`  // the budget's capacity
	Left  int64  `json:"left"`  // a negative value is a debt
	// FullAt is when the budget will be full again. It is zero if the budget is full.
	FullAt time.Time `json:"full_at,omitzero"`
}

// Erased is the response to POST /v1/queues/{queue}/keys/{key}/erase. It counts what this call removed.
type Erased struct {
	Queue   string `json:"queue"`
	Key     string `json:"key"`
	Waiting int    `json:"waiting"` // waiting, delayed and retrying jobs that were cancelled
	Running int    `json:"running"` // running jobs that were revoked; their workers are notified
	Dead    uint64 `json:"dead"`
	// Schedules counts the deleted schedules. Only schedules that were set through the API are deleted; those in the
	// configuration file stay.
	Schedules uint64 `json:"schedules,omitempty"`
	// Steps counts the deleted steps of the tenant's jobs and dead letters.
	Steps uint64 `json:"steps,omitempty"`
	// PayloadsRemain is true if the queue's history keeps payloads. The tenant's are hidden at once, but their bytes stay until
	// GoneBy, and in backups.
	PayloadsRemain bool `json:"payloads_remain,omitempty"`
	// GoneBy is the time by which all of the tenant's payloads, outputs and errors will have been removed from NATS.
	GoneBy time.Time `json:"gone_by"`
	// NotOverwritten is true if some jobs were deleted without overwriting them, so that their bytes can stay in the files of NATS.
	NotOverwritten bool `json:"not_overwritten,omitempty"`
}
