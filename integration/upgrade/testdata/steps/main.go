// Command steps works on the queue "q" with two steps and a sleep between them: steps NAME.
// Each step prints its own name, and returns NAME. The worker named "first" then rejects the job, and any other finishes it.
// It is also built against the client of the previous release.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/fairlead/fairlead/client"
)

func main() { log.Fatal(client.Work(context.Background(), "q", 1, handle)) }

func handle(ctx context.Context, m *client.Message) error {
	step := func(name string) (string, error) {
		return client.Step(ctx, m, name, func(context.Context) (string, error) {
			fmt.Println(name)
			return os.Args[1], nil
		})
	}
	draft, err := step("draft")
	if err != nil {
		return err
	}
	if err := client.Sleep(ctx, m, "rest", time.Second); err != nil {
		return err
	}
	edit, err := step("edit")
	if err != nil {
		return err
	}
	if os.Args[1] == "first" {
		return client.Reject(errors.New("left for the next worker"))
	}
	return m.SetOutput(draft + " " + edit)
}
