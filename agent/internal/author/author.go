// Package author passes the author of an operator's change through a request's context, from the dashboard or the admin
// socket to the code that logs and stores the change.
package author

import "context"

// Author says who asked for a change, and why. Each field is empty if it is unknown.
type Author struct {
	Name    string
	Reason  string
	Address string // the remote address of a request to the dashboard
}

type contextKey struct{}

// NewContext returns a copy of ctx that carries a.
func NewContext(ctx context.Context, a Author) context.Context {
	return context.WithValue(ctx, contextKey{}, a)
}

// FromContext returns the author that ctx carries, and whether it carries one.
func FromContext(ctx context.Context) (Author, bool) {
	a, ok := ctx.Value(contextKey{}).(Author)
	return a, ok
}
