package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestPublishInOrderContinuesAfterADuplicate(t *testing.T) {
	agent := clienttest.New(t)
	t.Setenv("FAIRLEAD_SOCKET", agent.Socket)
	jobs := []client.Message{{Key: "acme", ID: "a"}, {Key: "acme", ID: "a"}, {Key: "globex"}}
	results, err := client.PublishInOrder(t.Context(), "default", jobs)
	if err != nil || len(results) != len(jobs) {
		t.Fatalf("got %+v, %v", results, err)
	}
	for i, result := range results {
		if result.Key != jobs[i].Key || result.Duplicate != (i == 1) {
			t.Errorf("result %d is %+v", i, result)
		}
	}
	if results[0].Seq != 1 || results[2].Seq != 2 {
		t.Errorf("the jobs were stored as %+v", results)
	}
}

func TestPublishInOrderStopsAtARefusalAndCanResume(t *testing.T) {
	agent := clienttest.New(t)
	c, ctx := connect(t, agent)
	jobs := []client.Message{{Kind: "part"}, {Kind: "part", Priority: "none"}, {Kind: "notice"}}
	results, err := c.PublishInOrder(ctx, "default", jobs)
	var refusal *client.Error
	if !errors.As(err, &refusal) || refusal.Code != api.CodePriority || !strings.Contains(err.Error(), "job 2 of 3") {
		t.Fatalf("got %v, want priority_out_of_range at job 2 of 3", err)
	}
	if waiting, _ := agent.Waiting(); waiting != 1 || len(results) != 1 {
		t.Fatalf("%d jobs are stored and %d confirmed, want only the first", waiting, len(results))
	}

	jobs[1].Priority = ""
	if _, err := c.PublishInOrder(ctx, "default", jobs[len(results):]); err != nil {
		t.Fatal(err)
	}
	if last, err := c.Job(ctx, "default", client.JobRef{Seq: 3}); err != nil || last.Kind != "notice" {
		t.Errorf("the third job is %+v, %v", last, err)
	}
}

func TestPublishInOrderSendsNothingAfterALostAnswer(t *testing.T) {
	var requests atomic.Int32
	c, ctx := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		_, _ = w.Write([]byte(`{"seq":1}`))
	})
	results, err := c.PublishInOrder(ctx, "default", make([]client.Message, 3))
	if !errors.Is(err, client.ErrConnectionLost) || len(results) != 1 || requests.Load() != 2 {
		t.Errorf("got %+v, %v after %d requests", results, err, requests.Load())
	}
}

func TestPublishInOrderWithNoJobsOrACancelledContext(t *testing.T) {
	agent := clienttest.New(t)
	c, ctx := connect(t, agent)
	if results, err := c.PublishInOrder(ctx, "default", nil); err != nil || len(results) != 0 {
		t.Errorf("no jobs: got %+v, %v", results, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	if results, err := c.PublishInOrder(ctx, "default", make([]client.Message, 3)); !errors.Is(err, context.Canceled) || len(results) != 0 {
		t.Errorf("a cancelled context: got %+v, %v", results, err)
	}
	if agent.Requests() != 0 {
		t.Errorf("%d requests were sent", agent.Requests())
	}
}
