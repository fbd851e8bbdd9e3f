package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/logthrottle"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/counters"
	"github.com/fairlead/fairlead/internal/nats/credentials"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/embedded"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/nats/world"
	"github.com/fairlead/fairlead/internal/records/finder"
	"github.com/fairlead/fairlead/internal/records/stepstore"
	"github.com/fairlead/fairlead/internal/records/topics"
)

// connectTimeout limits the time for dialing one server, and then the time for the handshake.
const connectTimeout = 5 * time.Second

// Options holds the settings for [Connect].
type Options struct {
	NATS   config.NATS
	Bucket string // the coordination bucket's name
	// MaxPayload is the largest payload that any queue allows, in bytes. Only an embedded server uses it.
	MaxPayload int64
	// Queues lists the configured queues. If NATS denies a permission, they are used to explain why the agent needs it.
	Queues   []config.Queue
	Agent    string // this agent's id, shown in NATS monitoring
	Logger   hclog.Logger
	Counters *counters.Counters // if nil, the counts are discarded
	// InProcess connects to a server in this process instead of dialing NATS.URLs. Tests in virtual time need it. It may be nil,
	// and an embedded server takes precedence.
	InProcess nats.InProcessConnProvider
	Streams   streams.Mode
	Hooks
}

// Client is one agent's connection to NATS, either to an external server or to the server embedded in the agent's
// process. It keeps reconnecting until it is closed. It is safe for concurrent use.
type Client struct {
	// Streams, Dead, Delays, Jobs and Topics are set by Connect, and must not be changed.
	Streams *streams.Streams
	Dead    *deadletters.Letters
	Delays  *delays.Delays
	Jobs    *finder.Finder
	Topics  *topics.Hub
	Hooks

	names             names.Names
	log               hclog.Logger
	throttled         *logthrottle.Log // for warnings that can occur with every job
	counters          *counters.Counters
	server            embeddedServer // nil unless embedded
	wire              *wire.Wire
	stepReads         *stepstore.Reads
	describeReads     chan struct{} // has an element for each running read of Describe
	describeBudget    describeBudget
	shares            sync.Map // queue name -> *Shares
	bucket            *bucket.Bucket
	queues            atomic.Pointer[[]config.Queue]
	agent             string        // this agent's id
	boot              string        // the incarnation id, unique to this run of the agent
	ready             chan struct{} // closed after init; connection callbacks wait for it
	serial            atomic.Uint64
	publishers        sync.Map // queue -> *publisher
	streamAbsentSince sync.Map // queue -> the time.Time since which its stream has not responded
	recent            world.Recent
	leaderless        sync.Map // the queues whose leader did not respond to a delayed publish
	freeingSpace      sync.Map // the queues whose leader was just asked to free space

	life       context.Context // ends when Close is called
	cancelLife context.CancelFunc
	connClosed chan struct{} // tells redial that nats.go has closed a connection
	redialing  sync.WaitGroup
	replaceMu  sync.Mutex // held while the connection is replaced

	mu        sync.Mutex
	listeners []func(up bool)
	lastErr   string
}

// Connect starts the embedded server if one is configured, and connects to NATS. It waits until the connection is up or
// ctx ends. If ctx ends first, it still returns a usable client, which keeps trying to connect in the background.
//
// An error means a problem with the settings, such as unreadable credentials ([credentials.ErrFile]) or a store
// directory that is in use.
func Connect(ctx context.Context, o Options) (*Client, error) {
	c := &Client{
		stepReads: stepstore.NewReads(), describeReads: make(chan struct{}, maxDescribeReads),
		names: names.New(o.NATS.Prefix, o.Bucket), log: o.Logger, throttled: logthrottle.New(o.Logger), counters: o.Counters,
		Hooks: o.withDefaults(), agent: o.Agent, boot: rand.Text()[:16], ready: make(chan struct{}), connClosed: make(chan struct{}, 1),
	}
	if c.counters == nil {
		c.counters = new(counters.Counters)
	}
	up := make(chan struct{})
	opts, err := c.dialOptions(o, sync.OnceFunc(func() { close(up) }))
	if err != nil {
		return nil, err
	}
	url := strings.Join(o.NATS.URLs, ",")
	if o.NATS.Embedded != nil {
		if c.server, err = embedded.Start(*o.NATS.Embedded, o.MaxPayload, o.Logger.Named("nats")); err != nil {
			return nil, err
		}
		url = ""
		opts = append(opts, nats.InProcessServer(c.server))
	}
	dial := func() (*nats.Conn, error) { return nats.Connect(url, opts...) }
	nc, err := dial()
	if err != nil {
		c.stopServer()
		return nil, fmt.Errorf("the agent cannot connect to NATS: %w", err)
	}
	if err := c.init(nc, o); err != nil {
		nc.Close()
		c.stopServer()
		return nil, err
	}
	c.life, c.cancelLife = context.WithCancel(context.Background())
	c.redialing.Go(func() { c.redial(dial) })
	if !nc.IsConnected() {
		select {
		case <-up:
		case <-ctx.Done():
		}
	}
	return c, nil
}

// init creates the client's components on the connection nc, and then lets the connection's callbacks run.
func (c *Client) init(nc *nats.Conn, o Options) (err error) {
	defer close(c.ready)
	c.SetQueues(o.Queues)
	c.wire, err = wire.New(nc, names.Domain(o.NATS.Domain), func(dir rights.Direction, subject string) rights.Permission {
		return rights.Wanted(c.names, *c.queues.Load(), dir, subject)
	})
	if err != nil {
		return err
	}
	if c.server != nil {
		c.wire.Purgeable = c.server.Purgeable
		c.server.OnStuck(c.Stuck)
	}
	c.bucket = bucket.New(c.wire, c.names.Bucket(), c.log)
	c.Notify(c.bucket.Connection)
	c.Streams = streams.New(c.wire, c.names, c.log)
	c.Streams.Mode = o.Streams
	c.Streams.Expect(o.Queues)
	c.Dead = &deadletters.Letters{Wire: c.wire, Names: c.names, Counters: c.counters, Agent: c.agent, Enter: c.enterDeadLetter, Warn: c.throttled.Warn}
	c.Dead.PassSteps = c.passSteps
	c.Delays = &delays.Delays{Wire: c.wire, Names: c.names, Counters: c.counters, Enter: c.enter, Ask: c.askDecision, BackupHold: c.BackupHold, Warn: c.throttled.Warn}
	c.Dead.Died = func(queue string) { loop.Signal(c.Shares(queue).Died) }
	c.Dead.Meter = func(queue string) *shares.Meter { return c.Shares(queue).meters[api.StoreDead] }
	c.Delays.EnterRetry = c.enterRetry
	c.Delays.Meter = func(queue string) *shares.Meter { return c.Shares(queue).meters[api.StoreDelayed] }
	c.Topics = topics.New(c.wire, c.names)
	return c.initJobs()
}

// NewWorld returns the object through which this agent exchanges requests with the named queue's leader, or reads and
// writes the queue's streams as that leader. The result runs its callbacks on the given event loop, which must be this
// agent's loop for the queue. The def function must return the queue's current definition. The caller must close the
// result.
func (c *Client) NewWorld(name string, def func() config.Queue, loop *loop.Loop) (*world.World, error) {
	return world.New(world.Parts{Wire: c.wire, Names: c.names, Streams: c.Streams, Dead: c.Dead, Delays: c.Delays, Log: c.throttled, Recent: &c.recent}, name, def, loop)
}

// CheckAccess checks that NATS is reachable and that the agent can use the given queues. It returns one message for
// each problem. See [streams.Streams.Check].
func (c *Client) CheckAccess(ctx context.Context, queues []config.Queue) []string {
	if !c.Connected() {
		return []string{"NATS cannot be reached at " + strings.Join(c.wire.NC.Servers(), ", ") + ": " + cmp.Or(c.Connection().LastError, "no answer yet")}
	}
	return c.Streams.Check(ctx, queues)
}

// dialOptions returns the nats.go options for the given settings, including the connection's callbacks. One of those
// callbacks calls the up function when the connection is first established.
func (c *Client) dialOptions(o Options, up func()) ([]nats.Option, error) {
	opts := []nats.Option{
		nats.Name("fairlead " + o.Agent),
		nats.InProcessServer(o.InProcess),
		nats.CustomInboxPrefix(c.names.InboxPrefix()),
		nats.MaxReconnects(-1),
		nats.RetryOnFailedConnect(true),
		nats.ReconnectBufSize(-1), // fail writes at once while disconnected, instead of buffering them
		nats.CustomReconnectDelay(wire.ReconnectDelay),
		nats.PingInterval(10 * time.Second),
		nats.MaxPingsOutstanding(2),
		nats.Timeout(connectTimeout),
		nats.SetCustomDialer(stallDialer{Timeout: connectTimeout}),
		nats.SkipHostLookup(),       // the dialer looks hosts up
		nats.IgnoreAuthErrorAbort(), // the credentials may be renewed while the agent runs
		nats.ConnectHandler(func(nc *nats.Conn) { up(); c.onConnectionChange(nc, true) }),
		nats.ReconnectHandler(func(nc *nats.Conn) { c.onConnectionChange(nc, true) }),
		nats.DisconnectErrHandler(func(nc *nats.Conn, err error) { c.setErr(err); c.onConnectionChange(nc, false) }),
		nats.ClosedHandler(func(*nats.Conn) { loop.Signal(c.connClosed) }),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) {
			// ErrNoServers would hide the more useful error of the last server that was tried.
			if !errors.Is(err, nats.ErrNoServers) {
				c.setErr(err)
			}
		}),
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			<-c.ready
			if c.wire == nil {
				return // Connect failed
			}
			if refused := c.wire.Deny(err); refused != nil {
				if !refused.Optional {
					c.setErr(refused)
					c.throttled.Warn(refused.Sentence())
				}
				return
			}
			c.setErr(err)
			if c.wire.NoteSubscriptionLimit(err) {
				c.throttled.Warn(c.wire.SubscriptionWarning())
				return
			}
			if sub != nil {
				c.throttled.Warn("NATS reported an error: "+err.Error(), "subject", sub.Subject)
				return
			}
			c.throttled.Warn("NATS reported an error: " + err.Error())
		}),
	}
	auth, err := credentials.Options(o.NATS)
	if err != nil {
		return nil, err
	}
	return append(opts, auth...), nil
}

func (c *Client) setErr(err error) {
	if err == nil {
		return
	}
	c.mu.Lock()
	c.lastErr = err.Error()
	c.mu.Unlock()
}

// Notify registers f to be called whenever the connection to NATS is established or lost. f must not block.
func (c *Client) Notify(f func(up bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners = append(c.listeners, f)
}

// onConnectionChange logs that the connection nc was established or lost, and calls the listeners. It runs on the
// connection's callback goroutine, possibly before Connect has finished, so it first waits for init.
func (c *Client) onConnectionChange(nc *nats.Conn, up bool) {
	<-c.ready
	if c.bucket == nil || !c.isCurrent(nc) {
		return // Connect failed, or nc was replaced
	}
	if up {
		c.log.Info("connected to NATS", "server", nc.ConnectedServerName(), "version", nc.ConnectedServerVersion())
		if old := c.OldServer(); old != "" {
			c.throttled.Warn(old)
		}
	} else {
		if !nc.IsClosed() {
			c.log.Warn("the connection to NATS is gone; reconnecting")
		}
		c.wire.Disconnected()
	}
	c.mu.Lock()
	listeners := c.listeners
	c.mu.Unlock()
	for _, f := range listeners {
		f(up)
	}
}

// Connected reports whether the client is connected to NATS now.
func (c *Client) Connected() bool { return c.wire.Connected() }

// Connection returns the current status of the connection to NATS, including its last error.
func (c *Client) Connection() api.BrokerStatus {
	s := api.BrokerStatus{Connected: c.Connected(), Embedded: c.server != nil, Reconnects: c.wire.NC.Stats().Reconnects}
	if s.Connected {
		s.Server = strings.TrimSpace(c.wire.NC.ConnectedServerName() + " " + c.wire.NC.ConnectedServerVersion())
		s.URL = config.URLs{c.wire.NC.ConnectedUrl()}.String()
	}
	if c.server != nil {
		s.URL = c.server.URL()
	}
	c.mu.Lock()
	s.LastError = c.lastErr
	c.mu.Unlock()
	return s
}

// SetQueues updates the list of configured queues, which starts as Options.Queues. The client uses the list to explain
// why the agent needs a permission that NATS has denied, so call SetQueues whenever the queues change.
func (c *Client) SetQueues(queues []config.Queue) { c.queues.Store(&queues) }

// MaxPayload returns the size of the largest message that the server accepts, in bytes and including headers.
func (c *Client) MaxPayload() int64 { return c.wire.MaxPayload() }

// Missing returns one message for each permission that NATS has denied this agent within the last minute.
func (c *Client) Missing() []string { return c.wire.Missing() }

// SubscriptionWarning returns a warning if NATS has refused a subscription because this agent has too many. Otherwise
// it returns "".
func (c *Client) SubscriptionWarning() string { return c.wire.SubscriptionWarning() }

// Bucket returns the coordination bucket, which holds the records that agents share. The caller must start it once the
// bucket exists in NATS.
func (c *Client) Bucket() *bucket.Bucket { return c.bucket }

// Boot returns the agent's incarnation id, a random string that is different each time the agent starts.
func (c *Client) Boot() string { return c.boot }

// Close closes the connection and stops the embedded server. Requests in flight fail. It is safe to call Close twice.
func (c *Client) Close() {
	c.waitForCopies()
	c.cancelLife()
	c.redialing.Wait()
	c.bucket.Stop()
	c.wire.Close()
	// Flush the messages that were sent without waiting for a response, such as returned jobs.
	if c.wire.NC.IsConnected() {
		_ = c.wire.NC.FlushTimeout(2 * time.Second)
	}
	c.wire.NC.Close()
	c.stopServer()
}

func (c *Client) stopServer() {
	if c.server != nil {
		c.server.Stop()
	}
}
