package wire

import (
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
)

const (
	// maxDeletesInFlight limits this agent's concurrent deletes. The server shares a few workers and one request queue
	// among all clients, and drops the whole queue when it overflows.
	maxDeletesInFlight = 192
	// maxPublishesInFlight limits the publishes that are sent but not yet confirmed.
	maxPublishesInFlight = 4096
	// AnswerWait is the timeout for one try of a small request.
	AnswerWait = 2 * time.Second
	// MarkerAge is how long the bucket keeps the marker of a deleted or expired record.
	MarkerAge = 5 * time.Minute
	// minBytesPerSecond is the speed of the slowest link over which large messages still arrive before their timeout.
	minBytesPerSecond = 1 << 20
)

// Wait returns the timeout for one try of a request that sends or fetches a payload of the given size. The timeout is
// one second plus one second per MiB, and at least [AnswerWait].
//
// Ordinary messages get the short minimum, so that their requests are retried soon after a server of a cluster dies.
// Large messages need more time, or every try would time out.
func Wait(bytes int64) time.Duration {
	return max(AnswerWait, time.Second+time.Duration(float64(bytes)/minBytesPerSecond*float64(time.Second)))
}

// Wire is one agent's client for JetStream. Its exported fields never change. It is safe for concurrent use.
type Wire struct {
	NC *Conn
	JS JetStream
	// Writes sends the publishes that JetStream confirms. Up to 4,096 are in flight.
	Writes *Requester
	// Purgeable returns how many messages one purge may remove now, or math.MaxUint64 for any number. Set it before the
	// first purge, or leave it nil if the server's disk cannot be measured.
	Purgeable func() uint64

	deleteSlots   chan struct{} // a semaphore for the deletes in flight
	overwriteSlot chan struct{} // a semaphore that allows one overwrite at a time
	permissionFor func(rights.Direction, string) rights.Permission

	locations locationCache
	holds     removalHolds

	refusedSubs subscriptionRefusals
	storeFull   atomic.Pointer[error] // see StoreFull
	// deniedInbox is set if NATS has denied this connection the subscription that receives the replies to its requests.
	deniedInbox atomic.Pointer[NotPermittedError]

	mu           sync.Mutex
	denials      []denial                  // the permissions that the server has denied
	pendingCalls map[*pendingCall]struct{} // the calls to cancel if their subject is denied

	optional map[optionalRight]int // counts the calls that tolerate a denial; guarded by mu
}

// New returns a Wire that uses nc, for the JetStream of the given domain.
// The connection need not be established yet, and the caller still owns it.
// permissionFor returns the permission that an operator must grant for a denied subject. It is called from the
// connection's callbacks.
func New(nc *nats.Conn, domain names.Domain, permissionFor func(rights.Direction, string) rights.Permission) (*Wire, error) {
	conn, err := newConn(nc, domain)
	if err != nil {
		return nil, err
	}
	w := &Wire{NC: conn, JS: JetStream{conn}, permissionFor: permissionFor, deleteSlots: make(chan struct{}, maxDeletesInFlight), overwriteSlot: make(chan struct{}, 1)}
	w.holds.until = map[string]time.Time{}
	if w.Writes, err = newRequester(conn, maxPublishesInFlight, AnswerWait); err != nil {
		return nil, fmt.Errorf("the agent cannot subscribe to responses from NATS: %w", err)
	}
	return w, nil
}

// Connected reports whether the agent is connected to NATS now.
func (w *Wire) Connected() bool { return w.NC.IsConnected() }

// MaxPayload returns the size in bytes of the largest message that the server accepts, including headers. It returns
// math.MaxInt64 until a server has announced its limit.
func (w *Wire) MaxPayload() int64 {
	if n := w.NC.MaxPayload(); n > 0 {
		return n
	}
	return math.MaxInt64
}

// Disconnected tells the Wire that the connection to NATS is lost, and must be called whenever that happens. It fails
// all pending writes. Those that were already sent get [ErrOutcomeUnknown].
func (w *Wire) Disconnected() {
	w.refusedSubs.onCurrentConn.Store(false) // the next connection sends all subscriptions again
	w.deniedInbox.Store(nil)
	w.Writes.failAll()
}

// Close fails all writes, and refuses later ones. It can be called twice. The caller closes the connection.
func (w *Wire) Close() { w.Writes.close() }

// ReconnectDelay returns the backoff before the given try. It is 50 ms for try 0 and doubles up to 1 s, with 25% jitter
// either way. The cap is low because an ordered queue makes no progress after an outage until the first agent has
// reconnected.
func ReconnectDelay(try int) time.Duration {
	d := 50 * time.Millisecond << min(try, 7)
	d = min(d, time.Second)
	return d*3/4 + mathrand.N(d/2)
}
