package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
)

func TestMiddlewareTellsADecisionFromAFailure(t *testing.T) {
	fault := errors.New("broken")
	returns := func(err error) client.Handler {
		return func(context.Context, *client.Message) error { return fmt.Errorf("wrapped: %w", err) }
	}
	for name, row := range map[string]struct {
		handler client.Handler
		want    error
	}{
		"an error":           {returns(fault), nil},
		"a delay":            {returns(client.RetryAfter(0, fault)), nil},
		"a rejection":        {returns(client.Reject(fault)), client.ErrRejected},
		"an invalid payload": {client.DefineJob[int, int]("default", "").Handle(nil), client.ErrRejected},
		"a snooze":           {returns(client.Snooze(0, fault)), client.ErrSnoozed},
		"a tenant's snooze":  {returns(client.SnoozeKey(0, nil)), client.ErrSnoozed},
		"a pause":            {func(ctx context.Context, m *client.Message) error { return client.Sleep(ctx, m, "s", time.Hour) }, client.ErrSnoozed},
	} {
		c, ctx := connect(t, agentWithJob(t))
		var seen error
		err := c.Work(ctx, "default", 1, row.handler, client.Limit(1), silent, client.Use(func(next client.Handler) client.Handler {
			return func(ctx context.Context, m *client.Message) error {
				seen = next(ctx, m)
				return seen
			}
		}))
		for _, decision := range []error{client.ErrRejected, client.ErrSnoozed} {
			if err != nil || seen == nil || errors.Is(seen, decision) != errors.Is(row.want, decision) {
				t.Errorf("%s: errors.Is(%v, %v) is wrong; the worker returned %v", name, seen, decision, err)
			}
		}
	}
}
