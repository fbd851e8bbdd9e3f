// Command worker runs the jobs of the torture and compatibility tests with the Go client: worker LOG.
// A payload is "ID KIND". The id of each job that succeeds is appended to LOG.
// It is also built against the client of the previous release.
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

var options []client.Option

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
		case kind == "snoozes" && m.Attempt+m.Snoozes == 1:
			return client.Snooze(500*time.Millisecond, nil)
		case kind == "throttled" && m.Attempt+m.Snoozes == 1:
			return client.SnoozeKey(100*time.Millisecond, nil)
		}
		_, err := fmt.Fprintln(succeeded, id)
		return err
	}, options...))
}
