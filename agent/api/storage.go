package api

// ReasonShare is the reason of a queue_full error for a tenant that holds its share of a store.
const ReasonShare = "share"

// HeldByStorage is the value of HeldBack.Because for a tenant that holds its share of the steps, or of the room for jobs
// that sleep or back off. It also applies to a queue whose journal is full.
const HeldByStorage = "storage"

// Store names something that tenants share under fair_share.storage.
type Store string

// The stores of a queue.
const (
	StoreJobs     Store = "jobs"
	StoreDelayed  Store = "delayed"
	StoreDead     Store = "dead_letters"
	StoreSteps    Store = "steps"
	StoreRetrying Store = "retrying" // jobs that sleep or wait for another attempt
	StoreHistory  Store = "history"
	StoreJournal  Store = "journal"
)

// Amount is a quantity of storage. In a limit, 0 means that there is none.
type Amount struct {
	Count int64 `json:"count"` // jobs, dead letters, steps or entries
	Bytes int64 `json:"bytes"`
}

// Holding says how much of one store a tenant holds.
type Holding struct {
	Store Store  `json:"store"`
	Held  Amount `json:"held"` // its bytes are an estimate
	Used  Amount `json:"used"` // by all tenants
	Limit Amount `json:"limit"`
	// AtShare is true if the tenant holds as much as is still free.
	AtShare bool `json:"at_share,omitempty"`
}

// AtShare describes a tenant that holds its share of a store.
type AtShare struct {
	Key   string `json:"key"`
	Store Store  `json:"store"`
	// Says is a sentence that gives the effect, and what to do.
	Says string `json:"says"`
}
