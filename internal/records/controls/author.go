package controls

import (
	"context"
)

// This file passes the author of an operator's change through a request's context, from the dashboard or the admin
// socket to the code that logs and stores the change.

// Author says who asked for a change, and why. Each field is empty if it is unknown.
type Author struct {
	Name    string
	Reason  string
	Address string // the remote address of a request to the dashboard
}

type authorKey struct{}

// WithAuthor returns a copy of ctx that carries a.
func WithAuthor(ctx context.Context, a Author) context.Context {
	return context.WithValue(ctx, authorKey{}, a)
}

// AuthorOf returns the author that ctx carries, and whether it carries one.
func AuthorOf(ctx context.Context) (Author, bool) {
	a, ok := ctx.Value(authorKey{}).(Author)
	return a, ok
}
