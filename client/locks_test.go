package client_test

import (
	"context"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestTheFakeRecordsLocks(t *testing.T) {
	const name = "doc 17/ü%41"
	c, ctx := connect(t, clienttest.New(t))
	for _, bad := range []client.Message{{Lock: strings.Repeat("é", 129)}, {LockLimit: 1}, {Lock: name, LockLimit: -1}, {Lock: name, LockLimit: 1_000_001}} {
		if _, err := c.Publish(ctx, "default", bad); err == nil || !strings.Contains(err.Error(), "lock") {
			t.Errorf("lock %q with the limit %d: %v", bad.Lock, bad.LockLimit, err)
		}
	}
	for _, m := range []client.Message{{}, {Lock: name}} {
		if _, err := c.Publish(ctx, "default", m); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.PublishBatch(ctx, "default", strings.NewReader(`{"lock":"`+name+`","lock_limit":3}`), func(client.BatchLine) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if job, err := c.Job(ctx, "default", client.JobRef{Seq: 3}); err != nil || job.Lock != name || job.LockLimit != 3 {
		t.Errorf("looked up %+v, %v", job, err)
	}
	handled := make(chan *client.Message, 3)
	startWorker(t, c, 1, func(_ context.Context, m *client.Message) error {
		handled <- m
		return nil
	})
	for _, want := range []client.Message{{}, {Lock: name, LockLimit: 1}, {Lock: name, LockLimit: 3}} {
		if got := <-handled; got.Lock != want.Lock || got.LockLimit != want.LockLimit {
			t.Errorf("job %d has the lock %q with the limit %d, want %q and %d", got.Seq, got.Lock, got.LockLimit, want.Lock, want.LockLimit)
		}
	}
}
