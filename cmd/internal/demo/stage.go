package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

var (
	// ErrNotExact is returned when an order is not as promised. The order was printed.
	ErrNotExact = errors.New("demo: the jobs did not run in the expected order")

	// ErrMissing is returned when messages that were stored did not come.
	ErrMissing = errors.New("demo: some published jobs were not delivered")
)

// Stage is where a demo happens.
type Stage struct {
	Client  *client.Client
	Queue   string
	Capsule string
	Out     io.Writer
	Colour  bool // escape sequences may be written
}

// tenant is one of the publishers.
type tenant struct {
	name   string
	weight int
	colour string // a parameter of an escape sequence
}

// message is one of the backlog. tenant is an index.
type message struct{ level, tenant int }

// publish stores messages in their order, in one batch.
func (s *Stage) publish(ctx context.Context, tenants []tenant, messages []message) error {
	var lines bytes.Buffer
	for i, m := range messages {
		t := tenants[m.tenant]
		fmt.Fprintf(&lines, "{\"data\":\"job %d\",\"priority\":%d,\"key\":%q,\"weight\":%d}\n", i, m.level, t.name, t.weight)
	}
	return s.Client.PublishBatch(ctx, s.Queue, &lines, func(l client.BatchLine) error {
		if l.Result.Error != nil {
			return fmt.Errorf("demo: job %d: %w", l.Line, l.Result.Error)
		}
		return nil
	})
}

// work takes n messages with pulls of size, acknowledges them, and returns them in the order of delivery.
func (s *Stage) work(ctx context.Context, tenants []tenant, n, size int) ([]message, error) {
	index := map[string]int{}
	for i, t := range tenants {
		index[t.name] = i
	}
	var order []message
	for len(order) < n {
		got, err := s.Client.Pull(ctx, client.PullRequest{Capsule: s.Capsule, Max: min(size, n-len(order)), Wait: 10 * time.Second})
		if err != nil {
			return nil, err
		}
		if len(got.Deliveries) == 0 {
			return nil, fmt.Errorf("%w: %d of %d", ErrMissing, n-len(order), n)
		}
		var acks []api.Settlement
		for i := range got.Deliveries {
			d := &got.Deliveries[i]
			t, ok := index[d.Key]
			if !ok {
				return nil, fmt.Errorf("demo: received an unexpected job of tenant %q: another program is using this queue", d.Key)
			}
			order = append(order, message{level: d.Priority, tenant: t})
			acks = append(acks, api.Settlement{Token: d.Token, Result: api.Ack})
		}
		results, err := s.Client.Settle(ctx, acks)
		if err != nil {
			return nil, err
		}
		for _, r := range results {
			if r.Status != api.StatusOK {
				return nil, fmt.Errorf("demo: an acknowledgement was answered with %s", r.Status)
			}
		}
	}
	return order, nil
}

func (s *Stage) printf(format string, args ...any) { fmt.Fprintf(s.Out, format, args...) }

// paint colours text of a tenant on a terminal.
func (s *Stage) paint(t tenant, text string) string {
	if !s.Colour {
		return text
	}
	return "\x1b[" + t.colour + "m" + text + "\x1b[0m"
}

// bar draws value of 1 as width cells.
func bar(value float64, width int) string {
	n := min(int(value*float64(width)+0.5), width)
	return strings.Repeat("█", n) + strings.Repeat("·", width-n)
}
