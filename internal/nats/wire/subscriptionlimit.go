package wire

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// SubscriptionLimit names the setting that limits the subscriptions of a connection.
const SubscriptionLimit = "max_subscriptions of the NATS server, account or user (subs in a JWT)"

// ErrSubscriptionLimit means that NATS refused a subscription because the connection has reached its subscription
// limit.
var ErrSubscriptionLimit = errors.New("NATS allows this agent no more subscriptions: raise " + SubscriptionLimit)

// errorCallbackDelay is how long the connection's error callback may take to report an error that nats.go has received.
const errorCallbackDelay = 100 * time.Millisecond

// subscriptionRefusals counts the subscriptions that the server refused because of its subscription limit. The server
// does not say which subscription it refused, so nats.go still treats that subscription as open. It receives no
// messages until the next connection.
type subscriptionRefusals struct {
	total         atomic.Uint64
	onCurrentConn atomic.Bool // a refusal has happened since the last disconnect
}

// NoteSubscriptionLimit reports whether err, an asynchronous error of the connection, says that the subscription limit
// was exceeded. If so, it records the refusal.
func (w *Wire) NoteSubscriptionLimit(err error) bool {
	if !errors.Is(err, nats.ErrMaxSubscriptionsExceeded) {
		return false
	}
	w.refusedSubs.onCurrentConn.Store(true)
	w.refusedSubs.total.Add(1)
	return true
}

// SubscriptionWarning returns a warning for the operator if the server has refused a subscription on the current
// connection. Otherwise it returns "".
func (w *Wire) SubscriptionWarning() string {
	if !w.refusedSubs.onCurrentConn.Load() {
		return ""
	}
	return "NATS has refused a subscription of this agent, so some queues may not be served. Raise " + SubscriptionLimit +
		", then restart the agent. To see how many subscriptions the queues need, run fairlead validate --connect"
}

// WatchSubscriptions returns a function that reports whether the server has refused a subscription since
// WatchSubscriptions was called. Make the subscriptions and flush the connection before calling that function. The
// function blocks briefly if the server had already refused an earlier subscription.
func (w *Wire) WatchSubscriptions() (refused func() bool) {
	nc := w.NC.Current()
	atLimit := func() bool { return errors.Is(nc.LastError(), nats.ErrMaxSubscriptionsExceeded) }
	wasAtLimit, before := atLimit(), w.refusedSubs.total.Load()
	return func() bool {
		if !wasAtLimit || !atLimit() {
			return atLimit()
		}
		// Every refusal is the same error value, so only the callback's counter can tell a new refusal from the
		// previous one.
		for end := time.Now().Add(errorCallbackDelay); w.refusedSubs.total.Load() == before && time.Now().Before(end); {
			time.Sleep(errorCallbackDelay / 20)
		}
		return w.refusedSubs.total.Load() != before
	}
}
