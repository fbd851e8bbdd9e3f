package wire

import (
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/rights"
)

const (
	// maxDeletesInFlight bounds the deletes that this agent has under way: the server shares few workers and one
	// queue among all clients, and drops the whole queue when it overflows.
	maxDeletesInFlight = 192
	// maxPublishesInFlight bounds stored-but-not-confirmed publishes.
	maxPublishesInFlight = 4096
	// AnswerWait is how long one try of a small request may take.
	AnswerWait = 2 * time.Second
	// MarkerAge is how long the bucket keeps the marker of a deleted or expired record.
	MarkerAge = 5 * time.Minute
	// minBytesPerSecond is the slowest link over which large messages get through, in bytes a second.
	minBytesPerSecond = 1 << 20
)

// Wait is how long one try of a request may take that carries a payload of so many bytes, or asks for one: a second, and one more
// for each MiB, but never less than [AnswerWait], which is that of all usual messages: when a server of a cluster dies, its
// requests are tried again after that time, and work goes on. What takes longer would never be done, however often it is tried.
func Wait(bytes int64) time.Duration {
	return max(AnswerWait, time.Second+time.Duration(float64(bytes)/minBytesPerSecond*float64(time.Second)))
}

// Wire is one agent's line to JetStream. Its exported fields do not change. It is safe for several goroutines.
type Wire struct {
	NC *Conn
	JS JetStream
	// Writes is for what is stored, and for acknowledgements that are confirmed: 4,096 at a time.
	Writes *Requester

	deleteSlots   chan struct{} // holds one for each delete under way
	overwriteSlot chan struct{} // holds one while a message is being overwritten
	permissionFor func(rights.Direction, string) rights.Permission

	locations locationCache
	holds     removalHolds

	refusedSubs subscriptionRefusals

	mu           sync.Mutex
	denials      []denial                  // what the server has refused this identity
	pendingCalls map[*pendingCall]struct{} // calls that end when they are refused

	optional map[optionalRight]int // requests under way that may be refused; guarded by mu
}

// New returns the line over a connection, which need not stand yet and stays the caller's. wanted says what is to be allowed for a
// subject that the server refuses; it is asked from the connection's callbacks.
func New(nc *nats.Conn, permissionFor func(rights.Direction, string) rights.Permission) (*Wire, error) {
	return NewInDomain(nc, "", permissionFor)
}

// NewInDomain is New for the JetStream of a domain.
func NewInDomain(nc *nats.Conn, domain names.Domain, permissionFor func(rights.Direction, string) rights.Permission) (*Wire, error) {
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

// Connected reports whether the connection stands now.
func (w *Wire) Connected() bool { return w.NC.IsConnected() }

// MaxPayload returns the size of the largest message, headers included, that the server takes, in bytes.
func (w *Wire) MaxPayload() int64 {
	if n := w.NC.MaxPayload(); n > 0 {
		return n
	}
	return math.MaxInt64
}

// Disconnected gives up all writes in flight: whether one was carried out is unknown. It is called when the connection is gone.
func (w *Wire) Disconnected() {
	w.refusedSubs.onCurrentConn.Store(false) // the next connection sends all subscriptions again
	w.Writes.failAll()
}

// Close fails all writes, and refuses later ones. It can be called twice. The caller closes the connection.
func (w *Wire) Close() { w.Writes.close() }

// ReconnectDelay is the back-off between tries: 50 ms, doubled up to 1 s, with a quarter of jitter either way. Longer ones
// would be felt: nobody works on an ordered queue between the server's return and the first agent's.
func ReconnectDelay(try int) time.Duration {
	d := 50 * time.Millisecond << min(try, 7)
	d = min(d, time.Second)
	return d*3/4 + mathrand.N(d/2)
}
