package client_test

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestKindsAndDedup(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	publish := func(dedup api.Dedup, kind string, duplicate bool) {
		t.Helper()
		got, err := c.Publish(ctx, "default", client.Message{ID: "1", Dedup: dedup, Kind: kind, Data: []byte("of " + kind)})
		if err != nil || got.Duplicate != duplicate {
			t.Fatalf("%s: %+v, %v", dedup, got, err)
		}
	}
	publish(client.DedupNone, "mail", false)
	publish(client.DedupNone, "report", false)
	publish(client.DedupUnfinished, "sync", true)
	if list, err := c.Jobs(ctx, "default", api.JobQuery{Kind: "mail"}); err != nil || len(list.Jobs) != 1 || list.Jobs[0].Payload() != nil {
		t.Errorf("jobs of one kind: %+v, %v", list, err)
	}
	if job, err := c.JobWithPayload(ctx, "default", client.JobRef{ID: "1"}); err != nil || string(job.Payload()) != "of report" {
		t.Errorf("with its payload: %+v, %v", job, err)
	}
	if purged, err := c.PurgeJobs(ctx, "default"); err != nil || purged.Removed != 2 {
		t.Errorf("purged %+v, %v", purged, err)
	}
	publish(client.DedupUnfinished, "sync", false)

	var refusal *client.Error
	if _, err := c.Pull(ctx, client.PullRequest{Capsule: "queues:default,other"}); !errors.As(err, &refusal) || refusal.Code != api.CodeUnknownQueue {
		t.Errorf("a list with an unknown queue: %v", err)
	}
	if got, err := c.Pull(ctx, client.PullRequest{Capsule: "queues:default"}); err != nil || got.Deliveries[0].Kind != "sync" {
		t.Fatalf("pulled %+v, %v", got, err)
	}
	publish(client.DedupNone, "handled", false)
	kinds := make(chan string, 1)
	startWorker(t, c, 1, func(_ context.Context, m *client.Message) error {
		kinds <- m.Kind
		return nil
	})
	if kind := <-kinds; kind != "handled" {
		t.Errorf("the handler got the kind %q", kind)
	}
}

func TestBroadcasts(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	s, err := c.Subscribe(ctx, "a/b c")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, sent := range []client.Broadcast{{Data: []byte("x"), ContentType: "text/plain"}, {Data: []byte{0xff}}, {}, {Data: make([]byte, api.MaxBroadcast)}} {
		if err := errors.Join(c.Broadcast(ctx, "other", client.Broadcast{Data: []byte("no")}), c.Broadcast(ctx, "a/b c", sent)); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Next(); err != nil || !bytes.Equal(got.Data, sent.Data) || got.ContentType != sent.ContentType {
			t.Errorf("%d bytes came as %d, of type %q: %v", len(sent.Data), len(got.Data), got.ContentType, err)
		}
	}
	a.Stop()
	if _, err := s.Next(); !errors.Is(err, client.ErrConnectionLost) {
		t.Errorf("after the agent has gone: %v", err)
	}
}
