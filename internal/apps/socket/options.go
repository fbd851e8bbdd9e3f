package socket

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// Face selects which routes a Server serves: those for apps or those for operators.
type Face int

// The values of Face.
const (
	App   Face = iota // the app socket
	Admin             // the admin socket, for operators
)

// Options configure a Server. They must not be changed after New.
type Options struct {
	Face     Face
	Agent    Agent
	Topics   Topics
	Payloads Payloads
	Tenants  Tenants
	Book     *delivery.Book
	// EndedContent returns the payload that the history keeps of an ended job, or nil and the reason. It may be nil.
	EndedContent func(ctx context.Context, def *config.Queue, job *api.Job) (c *api.Content, why string, err error)
	Reruns       Reruns
	// NoteDeliveries is called before any byte of these jobs is written to an app. It may be nil.
	NoteDeliveries func([]delivery.Delivery)
	// Schedules performs the API calls that manage schedules.
	Schedules Schedules
	// RunSchedule publishes one job of a tenant's schedule now. If it is nil, that call is refused.
	RunSchedule func(ctx context.Context, def *config.Queue, key, name string) (*api.Published, error)
	// SchedulePauses pauses and resumes schedules. If it is nil, those calls are refused.
	SchedulePauses schedulePauses
	// Events stores emitted events for the subscribed queues.
	Events Events
	// DeadLetters summarises dead letters and purges them by filter. If it is nil, those calls are refused.
	DeadLetters DeadLetters
	// KindPauses pauses and resumes kinds of jobs. If it is nil, those calls are refused.
	KindPauses KindPauses
	// KindPurger purges jobs by kind. If it is nil, requests to purge or cancel by kind are refused.
	KindPurger KindPurger
	// Waker ends backoffs and snoozes. If it is nil, that call is refused.
	Waker Waker
	// Steps stores the steps of running jobs. If it is nil, those calls are refused.
	Steps Steps
	// Pipelines charges steps, and passes signals to jobs. If it is nil, those calls are refused.
	Pipelines Pipelines
	// Definitions returns the definitions of all of the agent's queues. HasAssignedPlan reports whether an operator has
	// assigned a plan to a tenant in a queue. Neither may block. If either is nil, the calls that change a plan in all
	// queues are refused.
	Definitions     func() []config.Queue
	HasAssignedPlan func(queue, key string) bool
	// PendingSettings returns a sentence about the settings of a queue in this agent's file that are not in force yet, or
	// "". It may be nil.
	PendingSettings func(queue string) string
	// Draining is closed when the agent begins to drain.
	Draining <-chan struct{}
	// Allow lists the users and groups that may connect.
	Allow AllowList
	// Publishers lists the users and groups that may publish. They must also pass Allow.
	Publishers AllowList
	// Create creates a queue and a capsule with the given name, unless they exist. The server calls it before a
	// publish, a pull or a request to set a schedule uses the name. It may be nil.
	Create func(ctx context.Context, name string) error
	// MaxStored returns the size of the largest message that NATS accepts, or 0 while that is unknown. It may be nil.
	MaxStored func() int64
	// SharesSyncs reports whether publishes to a queue are currently grouped to share disk syncs; see
	// [broker.Client.SharesSyncs]. It may be nil.
	SharesSyncs func(queue string) bool
	Logger      hclog.Logger

	limits *limits // nil means defaultLimits
}

// limits bound the resources that clients can use.
type limits struct {
	connections      int   // open connections; each serves one request at a time
	readers          int   // additional connections whose last request looked up jobs
	overflowRequests int   // concurrent job lookups beyond the limit of readers
	spare            int   // additional connections of busy workers; see admitSpare
	spareOverflow    int   // concurrent further pulls beyond those
	subscribers      int   // additional connections, each subscribed to a topic
	waits            int   // pending waits in all jobs/wait requests
	unreadBytes      int64 // results that jobs/wait requests have yet to write
	pageBytes        int64 // all job listings in memory
	// reclaimAfter is how long a connection must be idle before it is closed to make room for a new one. Most clients
	// that reuse a connection do so sooner.
	reclaimAfter  time.Duration
	headerBytes   int           // one request's headers
	bodyBytes     int64         // one published payload, unless the queue has a lower limit
	allBodyBytes  int64         // all request bodies in memory
	settleBytes   int64         // one list of settlements
	settleTimeout time.Duration // the longest wait for settlements; pending ones then get the status unavailable
	headerTimeout time.Duration // for reading a request's headers
	bodyTimeout   time.Duration // the longest pause while a client sends a body
	writeTimeout  time.Duration // the longest pause while a client reads a response
	pingInterval  time.Duration // between pings on sessions and subscriptions
}

var defaultLimits = limits{
	connections:      1024,
	readers:          1024,
	overflowRequests: 512,
	spare:            1024,
	spareOverflow:    4096,
	subscribers:      1024,
	waits:            12_000,
	unreadBytes:      8 << 20,
	pageBytes:        2 * pageCost,
	reclaimAfter:     time.Second,
	headerBytes:      32 << 10,
	bodyBytes:        64 << 20,
	allBodyBytes:     256 << 20,
	settleBytes:      4 << 20,
	settleTimeout:    5 * time.Second,
	headerTimeout:    10 * time.Second,
	bodyTimeout:      30 * time.Second,
	writeTimeout:     30 * time.Second,
	pingInterval:     15 * time.Second,
}
