package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/agent/api"
)

type deliveryKey struct{}

// WithDelivery returns a context whose publishes, batches and events name the running delivery with the given token.
// They may then exceed the tenant's share of storage, so that the job can finish. A token that the agent does not hold
// has no effect.
//
// The context of a [Handler] names its delivery already. Call WithDelivery if you pull jobs yourself.
func WithDelivery(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, deliveryKey{}, token)
}

// deliveryHeader returns the header that names the delivery of ctx, or nil if there is none.
func deliveryHeader(ctx context.Context) http.Header {
	token, _ := ctx.Value(deliveryKey{}).(string)
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return nil
	}
	return http.Header{api.HeaderDelivery: {token}}
}

// refusesDelivery reports whether err is an older agent's refusal of [api.HeaderDelivery]. Nothing was stored then.
func refusesDelivery(err error) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == api.CodeInvalidHeader && strings.Contains(strings.ToLower(refusal.Message), "fairlead-delivery")
}
