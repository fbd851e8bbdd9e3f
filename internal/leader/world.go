package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/sources"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// These are the errors that a [World] reports. Any other error means that the operation's outcome is unknown.
var (
	// ErrNobody means that a request reached no agent, because the queue has no leader.
	ErrNobody = errors.New("the queue has no leader")
	// ErrRefused means that JetStream refused a record, because another record is, or may be, in its place.
	ErrRefused = wal.ErrRefused
	// ErrBusy says that a record was not written, and can be sent again as it is.
	ErrBusy = wal.ErrBusy
	// ErrNoRoom says that the store is full. Nothing was written.
	ErrNoRoom = wal.ErrNoRoom
	// ErrAtLimit says that the journal's stream is at a limit of its own. Nothing was written.
	ErrAtLimit = wal.ErrAtLimit
	// ErrTooLarge says that a record exceeds the maximum message size. Nothing was written.
	ErrTooLarge = wal.ErrTooLarge
	// ErrForbidden means that this agent lacks a NATS permission that a leader needs.
	ErrForbidden = wal.ErrForbidden
	// ErrNoStream says that the queue's stream or its journal does not exist.
	ErrNoStream = wal.ErrNoStream
	// ErrReplica means that a replica answered because the stream has no leader. The replica may lack confirmed
	// messages.
	ErrReplica = errors.New("the stream's servers have not elected a leader")
	// ErrUnanswered says that NATS neither confirmed a dead letter nor refused it.
	ErrUnanswered = errors.New("NATS did not answer")
	// ErrDeadLettersFull says that a dead letter has to wait, because the stream that tenants share is full.
	ErrDeadLettersFull = errors.New("their stream is full, so failed jobs stay in the queue. " +
		"Raise storage.dead_letter_bytes, run fairlead dead purge, or set dead_letters: {overflow: ring}")
	// ErrRingFull says that a dead letter has to wait, because a full ring has none that is old enough to be dropped.
	ErrRingFull = errors.New("the stream of dead letters is full")
	// ErrDeadLetterShare says that a dead letter has to wait, because its tenant holds its share of the stream.
	ErrDeadLetterShare = errors.New("the tenant holds its share of the dead letters")
)

// World is the environment in which a [Member] runs: the clock, the network and JetStream. Its methods do not block.
//
// A method that has a done callback calls it once, later, on the member's goroutine, unless the member was closed. The
// call comes within a few seconds, unless the method's comment says otherwise.
type World interface {
	Now() time.Time
	// After calls f once d has passed.
	After(d time.Duration, f func())
	// Soon calls f after all events that have already arrived are handled.
	Soon(f func())
	// Chance returns a random duration in [0, n).
	Chance(n time.Duration) time.Duration
	// MaxPayload returns the size of the largest message that the server accepts, in bytes.
	MaxPayload() int

	// Ask sends r to the current leader. If there is none, done gets ErrNobody at once. If the answer is lost, done is
	// never called. After a take that was answered Dry, work is called whenever the leader reports new jobs. After a
	// heartbeat, work is called when the leader wants the next heartbeat early.
	Ask(r *Request, done func(*Answer, error), work func())
	// Serve starts passing the queue's requests and the notices of new messages to l, or stops if l is nil. It calls
	// done once the NATS server has registered the change.
	Serve(l Server, done func(error))

	// Append writes record to the journal, provided that the journal's last sequence is last. done gets the new
	// record's sequence.
	Append(last uint64, record []byte, done func(seq uint64, err error))
	// Last fetches the journal's last record and its sequence from the stream's leader. The record is nil if the
	// journal is empty.
	Last(done func(record []byte, seq uint64, err error))
	// Next is like Last, but fetches the first record whose sequence is greater than after.
	Next(after uint64, done func(record []byte, seq uint64, err error))
	// Records fetches the journal records in the sequence range [from, to], in order, and skips deleted ones. It may
	// return only the first part of the range. It returns no records only with an error, or if all of them were
	// deleted.
	Records(from, to uint64, done func(records []Raw, err error))
	// MakeJournal creates the journal's stream if it does not exist.
	MakeJournal(done func(error))
	// Trim deletes the journal records whose sequences are lower than before.
	Trim(before uint64, done func(error))

	// List fetches the number of messages on each subject of the queue's stream.
	List(done func(*Listing, error))
	// ListUpper spares urgent jobs the wait for the listing of a large stream. It takes the subject filters of each upper
	// priority level. It lists as many of the first levels as it can list quickly, and passes their number to done. That is
	// 0 after an error, or if the whole stream is quick to list.
	ListUpper(filters [][]string, done func(list *Listing, levels int))
	// Look fetches the bounds of the queue's stream. With ErrReplica, they are the bounds that a replica reported.
	Look(done func(Ends, error))
	// Since finds the first message that was stored after the time at. The mark's Seq is 0 if there is none.
	Since(at time.Time, done func(journal.Mark, error))
	// SourceSince asks stream, a source of the queue, what it stored before and after the time at. With an error, the
	// reply is zero.
	SourceSince(stream string, at time.Time, done func(sources.Reply, error))
	// Locate finds out which of the stream's servers has the message seq. It fails if one of the servers cannot be
	// asked.
	Locate(seq uint64, done func(Location, error))
	// Read fetches messages from the queue's stream. [queue.Queue.Got] explains complete.
	Read(r queue.Read, done func(messages []*queue.Message, complete bool, err error))
	// Remove deletes the messages that op, a journal.Clean operation, names. The more single messages op lists, the
	// more deletes run in parallel.
	Remove(op journal.Op, done func(error))
	// RemoveDelayed deletes a job from the stream of delayed jobs, if it is still there.
	RemoveDelayed(r delayed.Removal, done func(error))
	// DeadLetter stores a dead letter for m, if the queue keeps dead letters. Repeated calls store it only once. Unlike
	// with the other methods, every error except ErrUnanswered counts as a refusal.
	// An urgent dead letter may use the reserve; see [FailedQuery.MakeRoom].
	DeadLetter(m *queue.Message, given journal.Returned, urgent bool, done func(error))
}

// Server is the interface through which a [World] passes a leader the agents' requests and the notifications of new
// messages.
type Server interface {
	// Handle processes the request r. The leader calls reply on the member's goroutine, during the call or later. It
	// may call work later, to tell the sender that there are new jobs or that it should send a heartbeat.
	Handle(r *Request, reply func(*Answer), work func())
	// Stored reports that m was stored in the queue's stream. m includes its content only if this agent has just
	// published it.
	Stored(m *queue.Message)
}

// Raw is an undecoded journal record with its sequence.
type Raw struct {
	Seq  uint64
	Data []byte
	At   time.Time // when the server stored it
}

// Ends describes the bounds of a stream: its first and last sequence, with its size and identity. In an empty stream,
// First is greater than Last.
type Ends struct {
	First, Last     uint64
	Messages, Bytes uint64
	// Origin and Created identify the stream; see journal.Stream.
	Origin  uint64
	Created int64
	// LastAt is when the message at Last was stored. It is arbitrary if that message was deleted. Now is the current
	// time on the server's clock.
	LastAt, Now time.Time
	Replicas    int
}

// Listing holds a stream's bounds, and its number of messages on each subject.
type Listing struct {
	Ends
	Lines map[string]int // message counts by subject, without the queue's prefix
}

// Request is an agent's request to the queue's leader. Exactly one of Take, Settle, Beat, Adopt, Do and Unpark is set.
// Some fields of Request and [Answer] are excluded from JSON, so a [World] has to encode those fields separately.
type Request struct {
	Term   int64              `json:"-"` // the newest term that the member knows of
	Boot   string             `json:"-"`
	Agent  string             `json:"agent,omitempty"` // the agent's id; set in takes and heartbeats
	Take   *Take              `json:"-"`
	Settle []queue.Settlement `json:"-"`
	Beat   *queue.Beat        `json:"beat,omitempty"`
	Adopt  *Adopt             `json:"adopt,omitempty"`
	Do     *Do                `json:"do,omitempty"`

	Unpark bool `json:"unpark,omitempty"` // asks to answer the member's parked takes now

	Peer  Peer          `json:"peer,omitzero"`    // with a heartbeat
	Park  time.Duration `json:"park,omitempty"`   // with a take: how long it may wait for a message
	TopUp bool          `json:"top_up,omitempty"` // carries Take.TopUp

	// Supported is set in every take. It says that the agent is not too old to get jobs.
	Supported bool `json:"supported,omitempty"`

	// Slots is set if the queue keeps spare slots.
	Slots   *spare.Report `json:"slots,omitempty"`
	Standby bool          `json:"standby,omitempty"` // carries Take.Standby

	// Near is true if the member runs in the leader's process, so the size of the answer needs no limit.
	Near bool `json:"-"`
}

// Take is an agent's request to the leader for up to Max jobs.
type Take struct {
	No    uint64
	Max   int
	Fence uint64
	After uint64 // a stored message that the leader should wait for, if it does not know it yet
	// Sure makes the leader check the stream before it reports an empty queue, because the notices of the newest
	// messages may not have arrived yet.
	Sure bool
	// Accepts says which isolated jobs the workers behind this take can run.
	Accepts queue.Accepts
	// Park lets the take wait at a distant leader for up to one heartbeat interval, which saves the next job two round
	// trips. See [Member.Unpark].
	Park bool
	// TopUp says that the app's pull already has some jobs, so the take waits only briefly for a stream read.
	TopUp bool
	// Standby says that the workers' slots are not part of the agent's report, so none of them is kept.
	Standby bool
}

// Adopt is a request to transfer a running job from the agent process that delivered it to the agent that sends the
// request.
type Adopt struct {
	Seq   uint64           `json:"seq"`
	Token journal.Delivery `json:"token"`
	No    uint64           `json:"no"`
	// Leave says that the sender holds the job, and is about to stop; see [queue.Queue.Leave].
	Leave bool `json:"leave,omitempty"`
	// Inherit says that the sender has the job from the previous agent's note; see [queue.Queue.Inherit].
	Inherit bool `json:"inherit,omitempty"`
	// Kind is the job's kind, or nil if the sender does not know it. It spares the leader a read.
	Kind *string `json:"kind,omitempty"`
}

// Do is a request to the leader on behalf of an operator or a publisher. One of its fields selects the operation.
type Do struct {
	// Room asks for free capacity, after a queue limit has refused a message.
	Room *Room `json:"room,omitempty"`
	// Numbers asks for the queue's statistics. Its value is how many tenants to include.
	Numbers *int    `json:"numbers,omitempty"`
	Plan    *string `json:"plan,omitempty"` // asks for the plan of a tenant
	Peek    *Peek   `json:"peek,omitempty"`
	Purge   *Purge  `json:"purge,omitempty"`
	Newest  *string `json:"newest,omitempty"` // asks for the newest job with this id
	Where   uint64  `json:"where,omitempty"`  // asks for the subject and stored time of this sequence
	// Replace makes a stored job replace older jobs with its id. The answer comes once the journal has recorded that.
	Replace *queue.Replacement `json:"replace,omitempty"`
	// Delayed, together with Numbers, also asks for the counts of delayed jobs.
	Delayed bool `json:"delayed,omitempty"`
	// Unassigned, together with Plan, asks the leader to ignore any plan that an operator has assigned. The sender
	// knows of no assignment, and the leader's agent may not have seen its deletion yet.
	Unassigned bool `json:"unassigned,omitempty"`
	// Progress reports the progress of running jobs.
	Progress []Progress `json:"progress,omitempty"`
	// Jobs is a query for the [Tracker]. Standings asks for the status of jobs that hold ids.
	Jobs      []byte         `json:"jobs,omitempty"`
	Standings []queue.Holder `json:"standings,omitempty"`
	Delays    *Delays        `json:"delays,omitempty"`
	Tenant    *Tenant        `json:"tenant,omitempty"`
	// Storage reports the tenants at their share of a stream.
	Storage []storage.Report `json:"storage,omitempty"`
	// Delivery asks about a running job. Ended asks which of the listed jobs have ended.
	Delivery *DeliveryQuery `json:"delivery,omitempty"`
	Ended    []uint64       `json:"ended,omitempty"`
	// ProveUnfinished makes the answer to Ended reliable for the other jobs too, which costs a journal record.
	ProveUnfinished bool `json:"prove_unfinished,omitempty"`
	// Delivered returns the jobs that an ended agent has not delivered.
	Delivered *queue.Delivered `json:"delivered,omitempty"`
	// Failed asks about the failed jobs that are not dead letters yet.
	Failed *FailedQuery `json:"failed,omitempty"`
	// Wake ends backoffs and snoozes.
	Wake *queue.Wake `json:"wake,omitempty"`
	// Steps is a request about the costs or the signals of one job.
	Steps *StepRequest `json:"steps,omitempty"`
	// Outcomes asks how jobs like a failed one have fared.
	Outcomes *OutcomesQuery `json:"outcomes,omitempty"`
}

// OutcomesQuery names the tenant and the kind of a job; see [queue.Queue.OutcomesOf].
type OutcomesQuery struct {
	Key  string `json:"key"`
	Kind string `json:"kind"`
}

// State marks an [Answer] that is not an ordinary result, such as a request to retry.
type State string

// These are the states of an answer. An ordinary answer has the empty state.
const (
	Wait      State = "wait"       // the leader is not ready yet: retry shortly
	Dry       State = "dry"        // the queue is empty: there are no more jobs to take
	Gone      State = "gone"       // the leader has resigned, so another agent can take over
	LeaseLost State = "lease_lost" // the take's fencing token is stale
)

// Answer is the leader's answer to a request.
type Answer struct {
	Term     int64           `json:"-"`
	Leader   string          `json:"-"` // the id of the leader's agent
	State    State           `json:"-"`
	Taken    []queue.Taken   `json:"-"`
	Statuses []queue.Status  `json:"-"`
	Revoked  []queue.Holding `json:"revoked,omitempty"`
	Work     bool            `json:"work,omitempty"`
	Tight    bool            `json:"-"`                 // to a take: a settlement may allow more jobs to start
	Pulse    *queue.Pulse    `json:"pulse,omitempty"`   // to a heartbeat
	Delayed  []uint64        `json:"delayed,omitempty"` // delayed jobs by level; nil if they were not counted
	Advice   queue.Advice    `json:"advice,omitempty"`  // to a take or a heartbeat
	Numbers  *queue.Numbers  `json:"numbers,omitempty"`
	AtShare  []api.AtShare   `json:"at_share,omitempty"` // with Numbers
	Requires []string        `json:"requires,omitempty"` // with Numbers: the journal features that the next leader needs
	Plan     string          `json:"plan,omitempty"`
	PlanFrom string          `json:"plan_from,omitempty"` // with Do.Unassigned
	Refused  Refusal         `json:"refused,omitempty"`
	Removed  int             `json:"removed,omitempty"` // jobs removed by this page of a purge
	Running  int             `json:"running,omitempty"` // running jobs cancelled by this page
	Until    uint64          `json:"until,omitempty"`   // the last sequence that the purge covers
	Next     uint64          `json:"next,omitempty"`    // where the purge continues; 0 if it is complete
	Newest   *journal.Newest `json:"newest,omitempty"`

	// Abilities is set in the answer to a heartbeat.
	Abilities []string      `json:"abilities,omitempty"`
	Problems  []Problem     `json:"problems,omitempty"` // to a heartbeat, and with Wait
	Notice    string        `json:"notice,omitempty"`   // to a heartbeat: see Position.Notice
	Succeed   bool          `json:"succeed,omitempty"`  // to a heartbeat: the leader has resigned, and this member should campaign
	Parked    time.Duration `json:"parked,omitempty"`   // to a take: how long it was parked
	Dormant   bool          `json:"dormant,omitempty"`  // to a heartbeat: the queue has long been empty, so skip the next one
	// WholeRing is set in the answer to Do.Room; see [storage.HoldsWholeRing]. A leader of 1.4.0 never sets it.
	WholeRing bool `json:"whole_ring,omitempty"`
	// Doubtful is set in the answer to a take: the percentage of the queue's running jobs that may never end.
	Doubtful int `json:"doubtful,omitempty"`
	// Lasting is set like Doubtful; see [queue.Queue.LastingPercent].
	Lasting int `json:"lasting,omitempty"`
	// Undelivered may be nil. Otherwise the [World] calls it if it is certain that nobody received the answer.
	Undelivered func() `json:"-"`

	Jobs      []byte            `json:"jobs,omitempty"`
	Standings []queue.Standing  `json:"standings,omitempty"`
	Ruling    *Ruling           `json:"ruling,omitempty"` // to Do.Delays
	Tenant    *TenantAnswer     `json:"tenant,omitempty"`
	Delivery  *DeliveryAnswer   `json:"delivery,omitempty"` // to Do.Delivery
	Ended     []uint64          `json:"ended,omitempty"`    // to Do.Ended
	GivenUp   []uint64          `json:"given_up,omitempty"` // to Do.Ended: those that have failed, and are not dead letters yet
	Failed    *FailedAnswer     `json:"failed,omitempty"`   // to Do.Failed
	Woken     *queue.Woken      `json:"woken,omitempty"`    // to Do.Wake
	Outcomes  *queue.Outcomes   `json:"outcomes,omitempty"` // to Do.Outcomes
	Steps     *StepAnswer       `json:"steps,omitempty"`    // to Do.Steps
	Attempt   *inflight.Attempt `json:"attempt,omitempty"`  // to an adoption
}
