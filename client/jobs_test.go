package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestAJobTellsItsStory(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	if _, err := c.Publish(ctx, "default", client.Message{Key: "a&b", ID: "17", Cost: 1200}); err != nil {
		t.Fatal(err)
	}
	gate := make(chan struct{})
	startWorker(t, c, 1, func(_ context.Context, m *client.Message) error {
		if m.Snoozes == 0 {
			return client.SnoozeKey(time.Minute, nil)
		}
		err := errors.Join(m.SetProgress(50), m.SetOutput(m.Cost), m.SetCost(7))
		<-gate
		return err
	})
	a.Await(t, "progress", func() bool { return len(settled(a, api.Extend)) > 0 })
	if job, err := c.Job(ctx, "default", client.JobRef{Seq: 1}); err != nil || job.State != api.JobRunning || string(job.Progress) != "50" {
		t.Errorf("while it runs: %+v, %v", job, err)
	}
	close(gate)
	job, err := c.Wait(ctx, "default", client.JobRef{ID: "17", Key: new("a&b")})
	if err != nil || job.State != api.JobDone || job.Attempt != 1 || string(job.Output) != "1200" {
		t.Fatalf("at its end: %+v, %v", job, err)
	}
	if settled(a, api.Snooze)[0].Scope != api.ScopeKey || *settled(a, api.Ack)[0].Cost != 7 {
		t.Errorf("settled %+v", a.Settled())
	}
	var answered *client.Error
	if _, err := c.Job(ctx, "default", client.JobRef{ID: "17", Key: new("other")}); !errors.As(err, &answered) || answered.Code != api.CodeUnknownJob {
		t.Errorf("another tenant's id: %v", err)
	}
}

func TestCancelFreesTheID(t *testing.T) {
	c, ctx := connect(t, clienttest.New(t))
	for range 2 {
		published, err := c.Publish(ctx, "default", client.Message{ID: "17"})
		if err != nil || published.Duplicate {
			t.Fatalf("%+v, %v", published, err)
		}
		if got, err := c.CancelJob(ctx, "default", client.JobRef{Seq: published.Seq}); err != nil || got.Waiting != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
	}
	page, err := c.Jobs(ctx, "default", api.JobQuery{State: api.JobCancelled, Max: 1})
	if err != nil || len(page.Jobs) != 1 || page.Next == "" {
		t.Errorf("%+v, %v", page, err)
	}
}

func TestAbandonedHandlersEndTheWorker(t *testing.T) {
	a := clienttest.New(t)
	a.Timeout = 10 * time.Millisecond
	c, ctx := connect(t, a)
	a.Put(0, "acme", "x")
	a.Put(0, "globex", "x")
	causes := make(chan error, 2)
	err := c.Work(ctx, "default", 4, func(ctx context.Context, _ *client.Message) error {
		<-ctx.Done()
		causes <- context.Cause(ctx)
		<-t.Context().Done()
		return nil
	}, client.AbandonAfter(10*time.Millisecond), silent)
	if !errors.Is(err, client.ErrAbandoned) || !strings.Contains(err.Error(), `job 1 of default (key "acme"), job 2`) {
		t.Errorf("Work returned %v", err)
	}
	if cause := <-causes; !errors.Is(cause, client.ErrTimeout) || len(a.Settled()) > 0 {
		t.Errorf("cause %v; settled %+v while the handlers run", cause, a.Settled())
	}
}

func TestReportsAreChecked(t *testing.T) {
	var m client.Message
	for i, err := range []error{m.SetProgress(strings.Repeat("x", api.MaxProgress)), m.SetOutput(func() {}), m.SetCost(-1)} {
		if err == nil {
			t.Errorf("value %d was accepted", i)
		}
	}
	if err := m.SetOutput("ok"); err != nil || m.Report() != (client.Report{Output: `"ok"`}) {
		t.Errorf("%+v, %v", m.Report(), err)
	}
}

func TestAPullInNDJSON(t *testing.T) {
	a := clienttest.New(t)
	c, ctx := connect(t, a)
	a.Put(0, "k", "\xff")
	got, err := c.Pull(ctx, client.PullRequest{Capsule: "default", Format: client.NDJSON, Settle: []api.Settlement{{Token: "x", Result: api.Ack}}})
	if err != nil || len(got.SettleFailed) != 1 || len(got.Deliveries) != 1 || string(got.Deliveries[0].Payload()) != "\xff" {
		t.Errorf("%+v, %v", got, err)
	}
}

// Every free handler is asked for at once, so a long round trip to the leader is paid once for all of them.
func TestPullsGrowWithFreeHandlers(t *testing.T) {
	const handlers = 512
	credits := make(chan int, handlers)
	c, ctx := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if credit, err := strconv.Atoi(r.URL.Query().Get("max")); err == nil {
			credits <- credit
		} else {
			_, _ = io.WriteString(w, `{"session":"s"}`+"\n")
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	})
	startWorker(t, c, handlers, func(context.Context, *client.Message) error { return nil })
	for range 4 {
		select {
		case credit := <-credits:
			if credit != handlers/4 {
				t.Errorf("a pull for %d, want a quarter of %d", credit, handlers)
			}
		case <-ctx.Done():
			t.Fatal("fewer than four pulls are under way")
		}
	}
}

func TestManyWaitAtAnAgentWithoutSharedWaits(t *testing.T) {
	a := clienttest.New(t)
	c, _ := connect(t, a)
	const callers = 40
	for range callers {
		a.Put(0, "acme", "x")
	}
	page, err := c.Jobs(t.Context(), a.Queue, api.JobQuery{})
	if err != nil || len(page.Jobs) != callers {
		t.Fatal(page, err)
	}
	var all sync.WaitGroup
	defer all.Wait()
	before := a.Requests()
	for _, job := range page.Jobs {
		all.Go(func() {
			if job, err := c.Wait(t.Context(), a.Queue, client.JobRef{Seq: job.Seq}); err != nil || job.State != api.JobDone {
				t.Error(job, err)
			}
		})
	}
	for a.Requests() < before+2*callers+1 && !t.Failed() { // two lookups each, and a refused stream
		time.Sleep(time.Millisecond)
	}
	startWorker(t, c, 1, func(context.Context, *client.Message) error { return nil })
}

func TestAnIDWithoutAKeyCancelsOnlyTheJobWithoutATenant(t *testing.T) {
	c, ctx := connect(t, clienttest.New(t))
	for _, m := range []client.Message{{}, {Key: "acme"}, {Key: "globex", Delay: time.Hour}} {
		m.ID = "same"
		if _, err := c.Publish(ctx, "default", m); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := c.CancelJob(ctx, "default", client.JobRef{ID: "same"}); err != nil || got.Waiting != 1 {
		t.Fatalf("an app cancelled %+v, %v; want one job", got, err)
	}
	if job, err := c.Job(ctx, "default", client.JobRef{Seq: 1}); err != nil || job.State != api.JobCancelled {
		t.Errorf("the job without a tenant is %+v, %v", job, err)
	}
	if got, err := c.Cancel(ctx, "default", api.CancelRequest{ID: "same"}); err != nil || got.Waiting != 2 {
		t.Errorf("an operator cancelled %+v, %v; want the jobs of both tenants", got, err)
	}
}

func TestOnlyLookupsTakeAnyTenant(t *testing.T) {
	agent := clienttest.New(t)
	c, ctx, ref := client.New(agent.Socket), t.Context(), client.JobRef{ID: "may", AnyTenant: true}
	defer c.Close()
	_, cancelErr := c.CancelJob(ctx, "default", ref)
	_, rerunErr := c.Rerun(ctx, "default", ref)
	_, signalErr := c.Signal(ctx, "default", ref, "go", true)
	_, bothErr := c.Job(ctx, "default", client.JobRef{ID: "may", Key: new("acme"), AnyTenant: true})
	if cancelErr == nil || rerunErr == nil || signalErr == nil || bothErr == nil || agent.Requests() != 0 {
		t.Errorf("want four errors and no request: %v, %v, %v, %v, %d", cancelErr, rerunErr, signalErr, bothErr, agent.Requests())
	}
}
