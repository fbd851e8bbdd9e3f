// Command steps runs a job that stores a step, pauses until it gets a signal, and then resumes without repeating that step.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/fairlead/fairlead/client"
)

type approval struct {
	OK bool `json:"ok"`
}

// review starts from its first line after every pause, so it does its work inside steps.
func review(ctx context.Context, m *client.Message) error {
	draft, err := client.Step(ctx, m, "draft", func(context.Context) (string, error) {
		fmt.Println("drafting")
		return "a reply to " + string(m.Data), nil
	})
	if err != nil {
		return err
	}
	answer, came, err := client.WaitFor[approval](ctx, m, "approval", 72*time.Hour)
	if err != nil {
		return err // client.ErrPaused, until the signal or the timeout
	}
	if !came || !answer.OK {
		return m.SetOutput("declined")
	}
	_, err = client.Step(ctx, m, "send", func(context.Context) (bool, error) {
		fmt.Println("sending", draft)
		return true, nil
	})
	if err != nil {
		return err
	}
	return m.SetOutput("sent")
}

func run(ctx context.Context) error {
	stored, err := client.Publish(ctx, "replies", client.Message{Data: []byte("ticket 17"), Key: "acme"})
	if err != nil {
		return err
	}
	// A paused job holds no worker, so this worker can end, and another one can resume the job.
	if err := client.Work(ctx, "replies", 1, review, client.Limit(1)); err != nil {
		return err
	}
	fmt.Println("approving")
	if _, err := client.Signal(ctx, "replies", client.JobRef{Seq: stored.Seq}, "approval", approval{OK: true}); err != nil {
		return err
	}
	return client.Work(ctx, "replies", 1, review, client.Limit(1))
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}
