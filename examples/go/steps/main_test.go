package main

import (
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

// The fake agent needs no server, and lets three days pass with one call.
func TestReview(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer *approval // nil if nobody answers
		want   string
	}{
		{"approved", &approval{OK: true}, `"sent"`},
		{"refused", &approval{OK: false}, `"declined"`},
		{"timed out", nil, `"declined"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			agent := clienttest.New(t) // the client's functions now use the fake
			agent.Queue = "replies"
			ctx := t.Context()
			work := func() {
				t.Helper()
				if err := client.Work(ctx, "replies", 1, review, client.UntilEmpty()); err != nil {
					t.Fatal(err)
				}
			}
			stored, err := client.Publish(ctx, "replies", client.Message{Data: []byte("ticket 17"), Key: "acme"})
			if err != nil {
				t.Fatal(err)
			}

			work() // until the job pauses
			if c.answer != nil {
				err = agent.Signal("replies", stored.Seq, "approval", c.answer)
			} else {
				err = agent.TimeOut("replies", stored.Seq, "approval")
			}
			if err != nil {
				t.Fatal(err)
			}
			work()

			job, err := client.Job(ctx, "replies", client.JobRef{Seq: stored.Seq})
			if err != nil {
				t.Fatal(err)
			}
			if string(job.Output) != c.want {
				t.Errorf("the output is %s, want %s", job.Output, c.want)
			}
		})
	}
}
