package client

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/fairlead/fairlead/agent/api"
)

// defaultPatience is how long the calls of a job wait for an agent if the job's lease is unknown. It equals the default
// lease.
const defaultPatience = time.Minute

type deliveryKey struct{}

// delivery is the running job that a context belongs to.
type delivery struct {
	token    string
	client   *Client         // the worker's client; nil outside Work
	held     context.Context // ends when the job is revoked, or its handler has returned
	patience time.Duration   // how long a call waits for an agent
	stopping context.Context // ends when the worker is told to stop; nil outside Work
	gaveUp   atomic.Bool     // a call has used up the patience of a stopping worker
}

// WithDelivery returns a context whose publishes, batches and events name the running delivery with the given token.
// They may then exceed the tenant's share of storage, so that the job can finish. A token that the agent does not hold
// has no effect.
//
// All calls with that context wait for an agent that restarts, as [Handler] describes, for up to a minute. An empty token
// names no delivery, so those calls fail at once.
//
// The context of a [Handler] names its delivery already. Call WithDelivery if you pull jobs yourself.
func WithDelivery(ctx context.Context, token string) context.Context {
	if d := deliveryOf(ctx); d != nil && d.token == token {
		return ctx
	}
	return context.WithValue(ctx, deliveryKey{}, &delivery{token: token, held: context.Background(), patience: defaultPatience})
}

// deliveryOf returns the delivery that ctx names, or nil.
func deliveryOf(ctx context.Context) *delivery {
	if d, _ := ctx.Value(deliveryKey{}).(*delivery); d != nil && d.token != "" {
		return d
	}
	return nil
}

// deliveryHeader returns the header that names the delivery of ctx, or nil if there is none.
func deliveryHeader(ctx context.Context) http.Header {
	d := deliveryOf(ctx)
	if d == nil || strings.ContainsFunc(d.token, unicode.IsControl) {
		return nil
	}
	return http.Header{api.HeaderDelivery: {d.token}}
}
