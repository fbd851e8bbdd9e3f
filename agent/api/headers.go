package api

// Header names of the socket API.
const (
	HeaderPriority  = "Fairlead-Priority"
	HeaderKey       = "Fairlead-Key"
	HeaderPlan      = "Fairlead-Plan"
	HeaderWeight    = "Fairlead-Weight"
	HeaderID        = "Fairlead-Id"
	HeaderDedup     = "Fairlead-Dedup"
	HeaderKind      = "Fairlead-Kind"
	HeaderReplace   = "Fairlead-Replace"
	HeaderDelay     = "Fairlead-Delay"
	HeaderAt        = "Fairlead-At"
	HeaderTTL       = "Fairlead-TTL"
	HeaderCompress  = "Fairlead-Compress"
	HeaderCost      = "Fairlead-Cost"
	HeaderTimeout   = "Fairlead-Timeout"
	HeaderLock      = "Fairlead-Lock" // percent-encoded, like a key
	HeaderLockLimit = "Fairlead-Lock-Limit"
	HeaderPrefix    = "Fairlead-Header-" // followed by the name of an application header

	HeaderToken   = "Fairlead-Token"
	HeaderQueue   = "Fairlead-Queue"
	HeaderSeq     = "Fairlead-Seq"
	HeaderAttempt = "Fairlead-Attempt"
	HeaderFence   = "Fairlead-Fence"
	HeaderState   = "Fairlead-State" // active | draining, on every response

	HeaderMaxAttempts = "Fairlead-Max-Attempts"
	HeaderSnoozes     = "Fairlead-Snoozes"
	HeaderGiveWayAt   = "Fairlead-Give-Way-At" // an RFC 3339 time; see [Delivery.GiveWayAt]
	// HeaderSlots, on a pull with a session, declares how many jobs that session can run at once: 1 to MaxSlots.
	HeaderSlots = "Fairlead-Slots"
	// HeaderPullNumber, on a pull with [HeaderSlots], is the pull's place among those of its session, from 1. A pull
	// gets jobs only after all pulls with lower numbers have ended.
	HeaderPullNumber = "Fairlead-Pull-Number"
	// HeaderOverlap is set to "backlog" on the response to a numbered pull if the worker should send further ones
	// while that of another handler is open.
	HeaderOverlap = "Fairlead-Overlap"
	// HeaderConcurrency is set on the response to every valid pull. It gives the capsule's concurrency limit, which all
	// of the capsule's workers at this agent share.
	HeaderConcurrency = "Fairlead-Concurrency"
	// HeaderLimited is set to "concurrency" on the response to a pull when workers have idle handlers but the capsule
	// has no free slot.
	HeaderLimited = "Fairlead-Limited"
	// HeaderDropped, on the response to a pull, counts the pull's settlements that have a [SettleResult.Dropped].
	HeaderDropped = "Fairlead-Dropped"
)

// HeaderEncoding, with the value [EncodingPercent], says that users' text in the other headers is percent-encoded UTF-8.
// That is the id, the kind, the plan, the priority, the application headers and From. A tenant and a lock always are.
const (
	HeaderEncoding  = "Fairlead-Encoding"
	EncodingPercent = "percent"
)

// Limits for a job's lock.
const (
	MaxLock      = 256 // the length of its name, in bytes
	MaxLockLimit = 1_000_000
)

// MaxSlots limits the number of concurrent jobs that one session may declare, and also the total over all sessions of a
// capsule.
const MaxSlots = 100_000

// QueuesPrefix starts the name of an ad hoc capsule, which needs no entry in the configuration file. For example,
// "queues:mail,reports" serves those two queues in turn.
const QueuesPrefix = "queues:"

// Content types.
const (
	TypeNDJSON = "application/x-ndjson"
	TypeFrames = "application/vnd.fairlead.frames"
	TypeJSON   = "application/json"
)

// Agent states, as in the header Fairlead-State.
const (
	StateActive   = "active"
	StateDraining = "draining"
)

// HeaderDelivery is set on a publish, a batch or an event that a handler sends while it runs. Its value is the token of
// the handler's delivery.
const HeaderDelivery = "Fairlead-Delivery"

// HeaderSignals, set to "true" on a request for a job's steps, adds the outcomes of the job's waits to the list.
const HeaderSignals = "Fairlead-Signals"

// HeaderProcess identifies the process that opens a session. The agent assumes that sessions with the same value crash
// together. The response echoes the header.
const HeaderProcess = "Fairlead-Process"

// OnceHeader is the application header with the token of a publish, of [MaxOnce] bytes at most. A queue stores one job
// for each token of a tenant within its dedup window, and the job's id then opens no window. The header is not stored.
// It is an application header because every agent accepts those.
const OnceHeader = "x-fairlead-once"

// MaxOnce is the most bytes of the value of [OnceHeader].
const MaxOnce = 128
