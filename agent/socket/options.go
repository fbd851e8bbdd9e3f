package socket

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/delivery"
)

// Face says which calls a server answers: those of apps or those of operators.
type Face int

// The two faces.
const (
	App   Face = iota // the socket of apps
	Admin             // the socket of operators
)

// Options configure a server. Its fields must not be changed after New.
type Options struct {
	Face     Face
	Agent    Agent
	Topics   Topics
	Payloads Payloads
	Tenants  Tenants
	Book     *delivery.Book
	// Schedules carries out the calls about schedules.
	Schedules Schedules
	// Events stores events.
	Events Events
	// DeadLetters summarises dead letters and purges them by filter. If it is nil, those calls are refused.
	DeadLetters DeadLetters
	// Draining is closed when the agent begins to drain.
	Draining <-chan struct{}
	// Allow is who is answered.
	Allow AllowList
	// Publishers are those of them who may publish.
	Publishers AllowList
	// Create makes a queue and a capsule of one name, unless they exist, before a publish or a pull names them. It may be nil.
	Create func(ctx context.Context, name string) error
	// MaxStored returns the size of the largest message that NATS takes, or 0 while that is unknown. It may be nil.
	MaxStored func() int64
	// SharesSyncs reports whether publishes to a queue are being grouped; see [broker.Client.SharesSyncs]. It may be nil.
	SharesSyncs func(queue string) bool
	Logger      hclog.Logger

	limits *limits // nil: standard
}

// limits bound the resources that clients can use.
type limits struct {
	connections      int           // open at the same time; each has at most one request in work
	readers          int           // further connections, whose last request read jobs
	overflowRequests int           // requests for jobs that found no room among the readers
	subscribers      int           // further connections, each with a subscription to a topic
	waits            int           // in all calls of jobs/wait
	unreadBytes      int64         // of the jobs that those calls have yet to write
	pageBytes        int64         // of all lists of jobs in memory
	reclaimAfter     time.Duration // a connection that is idle for this long makes room for a new one: most clients that go on at all go on sooner
	headerBytes      int           // of a request's head
	bodyBytes        int64         // of one published payload, when the queue has no lower limit
	allBodyBytes     int64         // of all bodies in memory
	settleBytes      int64         // of a list of settlements
	settleTimeout    time.Duration // for a list of settlements; what is due then is answered unavailable
	headerTimeout    time.Duration // for a request's head
	bodyTimeout      time.Duration // without a byte of a body
	writeTimeout     time.Duration // without a byte of an answer taken
	pingInterval     time.Duration // of sessions and subscriptions
}

var defaultLimits = limits{
	connections:      1024,
	readers:          1024,
	overflowRequests: 512,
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
