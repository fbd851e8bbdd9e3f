package socket

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// Face selects which routes a Server serves: those for apps or those for operators.
type Face int

// The values of Face.
const (
	App   Face = iota // the app socket
	Admin             // the admin socket, for operators
)

// Options configure a Server. All but Create and the lists are required. They must not be changed after New.
type Options struct {
	Face      Face
	Agent     Agent
	Admin     Administration
	Schedules Schedules
	Events    Events
	Steps     Steps
	Book      *delivery.Book
	// Draining is closed when the agent begins to drain.
	Draining <-chan struct{}
	// Allow lists the users and groups that may connect.
	Allow AllowList
	// Publishers lists the users and groups that may publish. They must also pass Allow.
	Publishers AllowList
	// Create creates a queue and a capsule with the given name, unless they exist. The server calls it before a
	// publish, a pull or a request to set a schedule uses the name. It may be nil.
	Create func(ctx context.Context, name string) error
	Logger hclog.Logger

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
