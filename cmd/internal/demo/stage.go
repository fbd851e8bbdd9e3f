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
	// ErrNotExact is returned when jobs were not delivered in the order that priorities and weights require. The actual
	// order has already been printed.
	ErrNotExact = errors.New("demo: the jobs did not run in the expected order")

	// ErrMissing is returned when some published jobs were not delivered.
	ErrMissing = errors.New("demo: some published jobs were not delivered")
)

// Stage holds what a demo needs to run: a client of the agent, the queue and capsule to use, and the output.
type Stage struct {
	Client  *client.Client
	Queue   string
	Capsule string
	Out     io.Writer
	Colour  bool // whether to write colours to Out
}

// tenant is a tenant that publishes jobs in a demo.
type tenant struct {
	name   string
	weight int
	colour string // an ANSI colour code, such as "36"
}

// message is one job of a demo's backlog. tenant is an index into the demo's list of tenants.
type message struct{ level, tenant int }

// publish publishes messages in order, in a single batch.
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

// work pulls n jobs, at most size per pull, and acknowledges them. It returns the jobs in the order of delivery.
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

// paint returns text in tenant t's colour, or unchanged if colours are off.
func (s *Stage) paint(t tenant, text string) string {
	if !s.Colour {
		return text
	}
	return "\x1b[" + t.colour + "m" + text + "\x1b[0m"
}

// bar returns a bar of width characters, filled in proportion to value, which is from 0 to 1.
func bar(value float64, width int) string {
	n := min(int(value*float64(width)+0.5), width)
	return strings.Repeat("█", n) + strings.Repeat("·", width-n)
}
