package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/core/sources"
	"github.com/fairlead/fairlead/agent/internal/core/wal"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// What a World reports. Any other error means that the outcome is unknown.
var (
	// ErrNobody says that nobody leads: the request reached no one.
	ErrNobody = errors.New("the queue has no leader")
	// ErrRefused says that a record was not written because another one stands where it should, or may do so.
	ErrRefused = wal.ErrRefused
	// ErrBusy says that a record was not written, and can be sent again as it is.
	ErrBusy = wal.ErrBusy
	// ErrNoRoom says that the store is full. Nothing was written.
	ErrNoRoom = wal.ErrNoRoom
	// ErrAtLimit says that the journal's stream is at a limit of its own. Nothing was written.
	ErrAtLimit = wal.ErrAtLimit
	// ErrTooLarge says that a record exceeds the size of a message. Nothing was written.
	ErrTooLarge = wal.ErrTooLarge
	// ErrForbidden says that NATS does not let this agent do what a leader must.
	ErrForbidden = wal.ErrForbidden
	// ErrNoStream says that the queue's stream or its journal does not exist.
	ErrNoStream = wal.ErrNoStream
	// ErrReplica says that a replica has answered for a stream without a leader. It may lack messages that were confirmed.
	ErrReplica = errors.New("the stream's servers have not elected a leader")
	// ErrUnanswered says that NATS neither confirmed a dead letter nor refused it.
	ErrUnanswered = errors.New("NATS did not answer")
)

// World is everything outside of a member: the time, the network, JetStream. Its methods return at once. Each calls done once,
// later, on the member's goroutine, or never when the member was closed; where it does not say how long that may take, it is a few
// seconds at most.
type World interface {
	Now() time.Time
	// After calls f after a while.
	After(d time.Duration, f func())
	// Soon calls f when everything that has arrived by now was handled.
	Soon(f func())
	// Chance returns a random number in [0, n).
	Chance(n time.Duration) time.Duration
	// MaxPayload returns the size of the largest message that the server takes, in bytes.
	MaxPayload() int

	// Ask sends a request to whoever leads. done may never be called; the error is ErrNobody at once when there is nobody. After an
	// answer that is dry, work is called whenever the leader says that there is work; after a beat, when it wants the next one early.
	Ask(r *Request, done func(*Answer, error), work func())
	// Serve begins to answer requests and to hear what is stored, or ends it. It calls done when the server knows of it.
	Serve(l Server, done func(error))

	// Append writes a record behind the one with sequence last, and returns its sequence.
	Append(last uint64, record []byte, done func(seq uint64, err error))
	// Last returns the journal's last record, and its sequence; nil when it is empty. It asks the stream's leader.
	Last(done func(record []byte, seq uint64, err error))
	// Next returns the first record behind a sequence, as Last does.
	Next(after uint64, done func(record []byte, seq uint64, err error))
	// Records returns those from one sequence to another, in order. It skips those that are gone. It may return fewer, but none
	// only with an error or when all are gone.
	Records(from, to uint64, done func(records []Raw, err error))
	// MakeJournal makes the journal if there is none.
	MakeJournal(done func(error))
	// Trim removes the records before one.
	Trim(before uint64, done func(error))

	// List returns how many messages there are of each subject of the queue's stream.
	List(done func(*Listing, error))
	// Look returns the ends of the stream. With ErrReplica they are the replica's.
	Look(done func(Ends, error))
	// Since returns the first message that was stored after a time; its Seq is 0 when there is none.
	Since(at time.Time, done func(journal.Mark, error))
	// SourceSince asks a stream that feeds the queue what it has stored before and after a time. With an error, the reply is zero.
	SourceSince(stream string, at time.Time, done func(sources.Reply, error))
	// Locate finds out which of the stream's servers has a message. It fails if one of them cannot be asked.
	Locate(seq uint64, done func(Location, error))
	// Read reads messages; see queue.Got.
	Read(r queue.Read, done func(messages []*queue.Message, complete bool, err error))
	// Remove deletes what a journal.Clean names. The more single messages that is, the more it deletes at a time.
	Remove(op journal.Op, done func(error))
	// RemoveDelayed deletes a job from the stream of delayed ones, if it is there.
	RemoveDelayed(r delayed.Removal, done func(error))
	// DeadLetter stores the dead letter of a message, once however often it is asked to, if the queue keeps any. Here an error
	// counts as a refusal unless it is ErrUnanswered.
	DeadLetter(m *queue.Message, given journal.Returned, done func(error))
}

// Server is a leader as a World sees it.
type Server interface {
	// Handle answers a request. reply may be called from then on, on the member's goroutine. work tells a member that had nothing
	// that there is work.
	Handle(r *Request, reply func(*Answer), work func())
	// Stored tells that a message was stored. It has its content only if this agent has just published it.
	Stored(m *queue.Message)
}

// Raw is a record as it is stored.
type Raw struct {
	Seq  uint64
	Data []byte
}

// Ends are the first and the last sequence of a stream. Of an empty one the first is behind the last.
type Ends struct {
	First, Last     uint64
	Messages, Bytes uint64
	// Origin and Created identify the stream; see journal.Stream.
	Origin  uint64
	Created int64
	// LastAt is when the message at Last was stored, if it still is; otherwise any time. Now is the time by the server's clock.
	LastAt, Now time.Time
	Replicas    int
}

// Listing lists the messages of a stream.
type Listing struct {
	Ends
	Lines map[string]int // by subject behind the queue's prefix
}

// Request is a member's request to the leader. One of its fields from Take on is set. A World sends those that are not for JSON by
// themselves, as with Answer.
type Request struct {
	Term   int64              `json:"-"` // the newest that the member knows of
	Boot   string             `json:"-"`
	Agent  string             `json:"agent,omitempty"` // its id, with takes and beats
	Take   *Take              `json:"-"`
	Settle []queue.Settlement `json:"-"`
	Beat   *queue.Beat        `json:"beat,omitempty"`
	Adopt  *Adopt             `json:"adopt,omitempty"`
	Do     *Do                `json:"do,omitempty"`

	Unpark bool `json:"unpark,omitempty"` // asks to answer the member's parked takes now

	Peer  Peer          `json:"peer,omitzero"`    // with a beat
	Park  time.Duration `json:"park,omitempty"`   // with a take: how long it may wait for a message
	TopUp bool          `json:"top_up,omitempty"` // carries Take.TopUp

	// Near is true when the member is in the leader's process: large answers cost nothing.
	Near bool `json:"-"`
}

// Take asks for messages.
type Take struct {
	No    uint64
	Max   int
	Fence uint64
	After uint64 // a message that is known to be stored
	// Sure has the leader look at the stream before it says that there is nothing: it may not have heard of the last messages yet.
	Sure bool
	// Accepts says which isolated jobs the sessions behind the take can run.
	Accepts queue.Accepts
	// Park lets the take wait at a distant leader for up to a beat, which saves the next message two round trips. See [Member.Unpark].
	Park bool
	// TopUp says that the take fills a pull that already has messages, so it waits only briefly for a read.
	TopUp bool
}

// Adopt asks to let a member speak for a delivery that another run of an agent made.
type Adopt struct {
	Seq   uint64           `json:"seq"`
	Token journal.Delivery `json:"token"`
	No    uint64           `json:"no"`
}

// Do is a request of an operator or a publisher. One of its fields is set.
type Do struct {
	// Room is for a publisher that a limit has refused.
	Room *Room `json:"room,omitempty"`
	// Numbers asks for the queue's numbers, with this many tenants.
	Numbers *int    `json:"numbers,omitempty"`
	Plan    *string `json:"plan,omitempty"` // asks for the plan of a tenant
	Peek    *Peek   `json:"peek,omitempty"`
	Purge   *Purge  `json:"purge,omitempty"`
	Newest  *string `json:"newest,omitempty"` // asks for the newest message of an id
	Where   uint64  `json:"where,omitempty"`  // asks for a message: its line, and when it was stored
	// Replace has a stored message replace others. It is answered when the journal has that.
	Replace *queue.Replacement `json:"replace,omitempty"`
	// Delayed goes with Numbers, and asks for the delayed messages too. Older leaders ignore it.
	Delayed bool `json:"delayed,omitempty"`
	// Unassigned goes with Plan, from an agent that knows of no assigned plan. The leader's may not have heard of a deletion yet.
	Unassigned bool `json:"unassigned,omitempty"`
	// Progress reports how far running jobs are.
	Progress []Progress `json:"progress,omitempty"`
	// Jobs is a query for the [Tracker], and Standings asks about the holders of ids. Send both as [Do.Optional].
	Jobs      []byte         `json:"jobs,omitempty"`
	Standings []queue.Holder `json:"standings,omitempty"`
	Delays    *Delays        `json:"delays,omitempty"`
	Tenant    *Tenant        `json:"tenant,omitempty"`
	// Locks asks whether jobs with locks may be published. Send it as [Do.Optional].
	Locks bool `json:"locks,omitempty"`
}

// State says how a leader answers.
type State string

// The states of an answer. Without one it is what was asked for.
const (
	Wait      State = "wait"       // the leader is about to begin: ask again in a moment
	Dry       State = "dry"        // there is nothing more to take
	Gone      State = "gone"       // the leader has just stopped: another one can lead
	LeaseLost State = "lease_lost" // the fence is an old one
)

// Answer is the leader's answer to a request.
type Answer struct {
	Term     int64           `json:"-"`
	Leader   string          `json:"-"` // the agent's id
	State    State           `json:"-"`
	Taken    []queue.Taken   `json:"-"`
	Statuses []queue.Status  `json:"-"`
	Revoked  []queue.Holding `json:"revoked,omitempty"`
	Work     bool            `json:"work,omitempty"`
	Tight    bool            `json:"-"`                 // to a take: a settlement may make room for more
	Pulse    *queue.Pulse    `json:"pulse,omitempty"`   // to a beat
	Delayed  []uint64        `json:"delayed,omitempty"` // by level; nil if they were not counted
	Advice   queue.Advice    `json:"advice,omitempty"`  // to a take and a beat
	Numbers  *queue.Numbers  `json:"numbers,omitempty"`
	Plan     string          `json:"plan,omitempty"`
	PlanFrom string          `json:"plan_from,omitempty"` // with Do.Unassigned
	Refused  Refusal         `json:"refused,omitempty"`
	Removed  int             `json:"removed,omitempty"` // by this part of a purge
	Running  int             `json:"running,omitempty"` // taken from apps by this part of a cancellation
	Until    uint64          `json:"until,omitempty"`   // the newest message that the purge is to remove
	Next     uint64          `json:"next,omitempty"`    // where it goes on; 0: it has ended
	Newest   *journal.Newest `json:"newest,omitempty"`
	Replaced string          `json:"replaced,omitempty"` // from an older leader: a delayed version that the publisher is to remove

	// Modern is true, to a beat and a dry take, if the leader negotiates features and parks takes.
	Modern   bool          `json:"modern,omitempty"`
	Plans    bool          `json:"plans,omitempty"`    // to a beat: the leader reads assigned plans
	Problems []Problem     `json:"problems,omitempty"` // to a beat, and with Wait
	Notice   string        `json:"notice,omitempty"`   // to a beat: see Position
	Succeed  bool          `json:"succeed,omitempty"`  // to a beat: the leader has resigned, and this member is to campaign
	Parked   time.Duration `json:"parked,omitempty"`   // to a take: how long it was
	Dormant  bool          `json:"dormant,omitempty"`  // to a beat: the queue has long been empty, so the next beat may be skipped
	// Undelivered, unless nil, is for the World to call if it is certain that the answer has reached nobody.
	Undelivered func() `json:"-"`

	Jobs      []byte           `json:"jobs,omitempty"`
	Standings []queue.Standing `json:"standings,omitempty"`
	Ruling    *Ruling          `json:"ruling,omitempty"` // to Do.Delays; nil from an older leader
	Tenant    *TenantAnswer    `json:"tenant,omitempty"`
	Locks     bool             `json:"locks,omitempty"` // to Do.Locks: every agent that may lead understands them
}
