package api

const (
	// HeaderHandlers, on a pull with [HeaderSlots], asks for an invitation to prefetch. It says how many of those slots are
	// handlers. The other slots are for jobs that wait in the worker.
	HeaderHandlers = "Fairlead-Handlers"
	// HeaderPrefetch, on the response to such a pull, is the invitation: [PrefetchAll] or [PrefetchKeepOne].
	HeaderPrefetch = "Fairlead-Prefetch"
)

// Prefetch says whether a worker may hold jobs that wait for a handler, or else why not.
type Prefetch string

// The invitations to prefetch.
const (
	PrefetchAll Prefetch = "all"
	// PrefetchKeepOne keeps the last free handler from a prefetched job whose tenant runs another job in that worker.
	PrefetchKeepOne Prefetch = "keep_one"
)

// The reasons why a worker is not invited to prefetch.
const (
	NoPrefetchOrdering    Prefetch = "ordering"          // a queue has ordered_keys, or a single active consumer
	NoPrefetchInFlight    Prefetch = "in_flight"         // a queue or a plan limits the running jobs
	NoPrefetchRate        Prefetch = "rate"              // a queue or a plan has a rate or a budget
	NoPrefetchAttempts    Prefetch = "max_attempts"      // a queue allows fewer than three attempts
	NoPrefetchConcurrency Prefetch = "fixed_concurrency" // the capsule's concurrency is set
	NoPrefetchIsolation   Prefetch = "isolation"         // a job may have crashed a worker
	NoPrefetchStandby     Prefetch = "standby"           // the capsule leaves a queue's jobs to others
	NoPrefetchDraining    Prefetch = "draining"
	NoPrefetchFewHandlers Prefetch = "few_handlers" // slots are kept for quiet tenants, and the worker has under four
	NoPrefetchBacklog     Prefetch = "no_backlog"
)

// Invites reports whether p is an invitation.
func (p Prefetch) Invites() bool { return p == PrefetchAll || p == PrefetchKeepOne }
