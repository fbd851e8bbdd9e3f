package clienttest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestAFailingJobEndsAsADeadLetter(t *testing.T) {
	for name, c := range map[string]struct {
		limit, runs int
		want        api.JobState
	}{
		"by default":      {limit: -1, runs: 5, want: api.JobDead},
		"with a limit":    {limit: 2, runs: 2, want: api.JobDead},
		"without a limit": {limit: 0, runs: 20, want: api.JobWaiting},
	} {
		t.Run(name, func(t *testing.T) {
			agent := clienttest.New(t)
			if c.limit >= 0 {
				agent.MaxAttempts = c.limit
			}
			agent.Put(0, "acme", "")
			app := client.New(agent.Socket)
			fail := func(_ context.Context, m *client.Message) error {
				if m.MaxAttempts != agent.MaxAttempts {
					t.Errorf("MaxAttempts is %d, want %d", m.MaxAttempts, agent.MaxAttempts)
				}
				return errors.New("broken")
			}
			if err := app.Work(t.Context(), "default", 1, fail, client.Limit(c.runs)); err != nil {
				t.Fatal(err)
			}
			job, err := app.Job(t.Context(), "default", client.JobRef{Seq: 1})
			if err != nil || job.State != c.want || job.Attempt != c.runs || (job.Reason == "max_attempts") != (c.want == api.JobDead) {
				t.Errorf("got %+v, %v", job, err)
			}
		})
	}
}

func TestCapsulesServeSeveralQueues(t *testing.T) {
	for capsule, want := range map[string][]string{
		"mail":                {"mail 1", "mail 2"},
		"queues:default,mail": {"default 1", "mail 1", "default 2", "mail 2"},
		"mail-first":          {"mail 1", "mail 2", "default 1", "default 2"},
	} {
		t.Run(capsule, func(t *testing.T) {
			agent := clienttest.New(t)
			agent.Queues = []string{"mail"}
			agent.Capsules = map[string][]string{"mail-first": {"mail", "default"}}
			app := client.New(agent.Socket)
			for i, queue := range []string{"default", "default", "mail", "mail"} {
				// Both queues get the same ids, which must not make duplicates.
				if _, err := app.Publish(t.Context(), queue, client.Message{ID: fmt.Sprint(i % 2)}); err != nil {
					t.Fatal(err)
				}
			}
			var got []string
			note := func(_ context.Context, m *client.Message) error {
				got = append(got, fmt.Sprint(m.Queue, " ", m.Seq))
				return nil
			}
			if err := app.Work(t.Context(), capsule, 1, note, client.Limit(len(want))); err != nil || !slices.Equal(got, want) {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
			if waiting, _ := agent.Waiting(); waiting != 4-len(want) {
				t.Errorf("%d jobs wait, want %d", waiting, 4-len(want))
			}
			if job, err := app.Job(t.Context(), "mail", client.JobRef{ID: "1"}); err != nil || job.Queue != "mail" || job.State != api.JobDone {
				t.Errorf("got %+v, %v", job, err)
			}
		})
	}
}

func TestAnUndeclaredQueueIsRefused(t *testing.T) {
	agent := clienttest.New(t)
	agent.Capsules = map[string][]string{"both": {"default", "mail"}}
	app := client.New(agent.Socket)
	_, published := app.Publish(t.Context(), "mail", client.Message{})
	worked := app.Work(t.Context(), "both", 1, func(context.Context, *client.Message) error { return nil })
	for _, err := range []error{published, worked} {
		if refusal, ok := errors.AsType[*api.Error](err); !ok || refusal.Code != api.CodeUnknownQueue {
			t.Errorf("got %v, want unknown_queue", err)
		}
	}
}
