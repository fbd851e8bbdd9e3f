package wire

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// SubscriptionLimit names the setting that limits the subscriptions of a connection.
const SubscriptionLimit = "max_subscriptions of the NATS server, account or user (subs in a JWT)"

// ErrSubscriptionLimit says that NATS has refused a subscription because the connection has all that it may.
var ErrSubscriptionLimit = errors.New("NATS allows this agent no more subscriptions: raise " + SubscriptionLimit)

// errorCallbackDelay is how long the connection's error callback may take to report a refusal that the client has read.
const errorCallbackDelay = 100 * time.Millisecond

// subscriptionRefusals records the subscriptions that the server has refused for their number. The server does not say which one it
// refuses, and the client keeps it, so it stays silent until the next connection.
type subscriptionRefusals struct {
	total         atomic.Uint64
	onCurrentConn atomic.Bool // on the present connection
}

// NoteSubscriptionLimit takes an error of the connection, and reports whether it refuses a subscription for their number.
func (w *Wire) NoteSubscriptionLimit(err error) bool {
	if !errors.Is(err, nats.ErrMaxSubscriptionsExceeded) {
		return false
	}
	w.refusedSubs.onCurrentConn.Store(true)
	w.refusedSubs.total.Add(1)
	return true
}

// SubscriptionWarning returns a sentence if the server has refused a subscription on the present connection, and "" otherwise.
func (w *Wire) SubscriptionWarning() string {
	if !w.refusedSubs.onCurrentConn.Load() {
		return ""
	}
	return "NATS has refused a subscription of this agent, so some queues may not be served. Raise " + SubscriptionLimit +
		", then restart the agent. To see how many subscriptions the queues need, run fairlead validate --connect"
}

// WatchSubscriptions begins to watch for refused subscriptions. Subscribe, flush the connection, and then call refused: it reports
// whether the server has refused any subscription meanwhile. It blocks briefly if the server has refused one before.
func (w *Wire) WatchSubscriptions() (refused func() bool) {
	nc := w.NC.Current()
	atLimit := func() bool { return errors.Is(nc.LastError(), nats.ErrMaxSubscriptionsExceeded) }
	wasAtLimit, before := atLimit(), w.refusedSubs.total.Load()
	return func() bool {
		if !wasAtLimit || !atLimit() {
			return atLimit()
		}
		// Each refusal is the same error value, so only the callback can tell a new one from the last.
		for end := time.Now().Add(errorCallbackDelay); w.refusedSubs.total.Load() == before && time.Now().Before(end); {
			time.Sleep(errorCallbackDelay / 20)
		}
		return w.refusedSubs.total.Load() != before
	}
}
