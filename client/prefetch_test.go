package client

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// After a freeze, the event loop can learn of a free handler before its timer fires. A real process cannot be made to take
// that order, so this test calls the loop's steps itself.
func TestAnOverdueJobDoesNotStartOnAFreeHandler(t *testing.T) {
	w := newWorker(t.Context(), new(Client), "main", 1, func(context.Context, *Message) error { return nil })
	j := &job{Delivery: &api.Delivery{Token: "1"}, prefetched: true}
	j.ctx, j.cancel = context.WithCancelCause(t.Context())
	now := time.Now()
	w.running = 1
	w.hold([]*job{j}, now)
	expect.Equal(t, "the waiting jobs", len(w.buffer.waiting), 1)

	w.running = 0
	w.startWaiting(now.Add(prefetchPatience + time.Millisecond))
	expect.Equal(t, "the running handlers", w.running, 0)
	expect.Equal(t, "the result", j.result.Result, api.Unstarted)
}
