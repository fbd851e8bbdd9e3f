// Command worker runs the jobs of the torture and compatibility tests with the Go client: worker LOG.
// A payload is "ID KIND". The id of each job that succeeds is appended to LOG.
// This file uses only the API of the oldest supported client, because it is also built against that.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/fairlead/fairlead/client"
)

// snooze returns the error that snoozes a job in its first delivery, and nil in later ones.
var snooze func(m *client.Message, kind string) error

func main() {
	succeeded, err := os.OpenFile(os.Args[1], os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(client.Work(context.Background(), "main", 8, func(_ context.Context, m *client.Message) error {
		id, kind, _ := strings.Cut(string(m.Data), " ")
		switch {
		case kind == "slow":
			time.Sleep(300 * time.Millisecond)
		case kind == "flaky" && m.Attempt == 1:
			return errors.New("the first attempt fails")
		case kind == "bad":
			return client.Reject(errors.New("a bad job"))
		case kind == "snoozes" || kind == "throttled":
			if err := snooze(m, kind); err != nil {
				return err
			}
		}
		_, err := fmt.Fprintln(succeeded, id)
		return err
	}))
}
