package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/workhook"
)

const (
	// pingKind is the kind of a ping, which a handler answers without doing anything.
	pingKind    = "fairlead.ping"
	pingTimeout = 10 * time.Second
)

var errPingKind = errors.New("the app would take a job of the kind " + pingKind + " for a ping: publish it with another kind")

// Poster posts each job to an app's HTTP handler. Create it with [NewPoster].
type Poster struct {
	app      *endpoint
	health   *health
	warnings io.Writer
	tally
}

// NewPoster returns a Poster for the handler at address, which is an HTTP or HTTPS URL, or unix://SOCKET:PATH. Handlers
// write to warnings concurrently. When the context killed ends, the open requests are closed, and their jobs return to
// the queue.
func NewPoster(killed context.Context, address string, secret Secret, warnings io.Writer) (*Poster, error) {
	app, err := newEndpoint(address, secret)
	if err != nil {
		return nil, err
	}
	p := &Poster{app: app, warnings: warnings, killed: killed}
	p.health = newHealth(p.ping, warnings)
	return p, nil
}

// Work is client.Work with p as the handler. It takes jobs only while the app is up. Call it once.
func (p *Poster) Work(ctx context.Context, c *client.Client, capsule string, concurrency int, options ...client.Option) error {
	never := client.AbandonAfter(math.MaxInt64) // a request ends with its job's lease
	return c.Work(workhook.WithSupervisor(ctx, p.health.supervise), capsule, concurrency, p.handle, append(options, never)...)
}

// handle posts job m, counts the outcome in the summary, and returns the job's result.
func (p *Poster) handle(ctx context.Context, m *client.Message) error {
	return p.count(ctx, p.post(ctx, m))
}

func (p *Poster) post(ctx context.Context, m *client.Message) error {
	if m.Kind == pingKind {
		return client.Reject(errPingKind)
	}
	// Closing the connection does not stop a PHP handler, so the request stays open while the job holds its slot.
	request, end := context.WithCancel(workhook.Lease(ctx))
	defer end()
	defer context.AfterFunc(p.killed, end)()
	if !p.awaitApp(ctx, m) {
		return giveBack(m, errors.New("the app has not answered a ping"))
	}
	header, err := jobHeader(m)
	if err != nil {
		return err
	}
	a, err := p.app.send(request, header, m.Data)
	if err != nil || a.result == "" {
		p.health.doubt()
	} else {
		p.health.hear()
	}
	switch {
	case errors.Is(err, errUnreachable):
		return giveBack(m, err)
	case err != nil:
		return err
	}
	return a.apply(m, p.warnings)
}

// awaitApp reports whether job m may be sent. It waits for at most half of the job's time limit, because a timeout would use
// an attempt.
func (p *Poster) awaitApp(ctx context.Context, m *client.Message) bool {
	patience := time.Duration(math.MaxInt64)
	if !m.TimeoutAt.IsZero() {
		patience = time.Until(m.TimeoutAt) / 2
	}
	waiting, end := context.WithTimeout(ctx, patience)
	defer end()
	defer context.AfterFunc(p.killed, end)()
	return p.health.await(waiting) && ctx.Err() == nil && p.killed.Err() == nil
}

// giveBack returns the result of a job that the app has not seen. It uses neither an attempt nor its cost.
func giveBack(m *client.Message, cause error) error {
	return client.Snooze(0, errors.Join(fmt.Errorf("%w: %w", workhook.ErrUnstarted, cause), m.SetCost(0)))
}

// ping asks the handler whether it works. It is a POST, so that it meets the same route and middleware as a job.
func (p *Poster) ping(ctx context.Context) (status int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	a, err := p.app.send(ctx, http.Header{api.HeaderKind: {pingKind}, "Content-Type": {api.TypeJSON}}, []byte("{}"))
	switch {
	case err != nil:
		return 0, err
	case !a.isDone():
		return a.status, a.failure()
	}
	return a.status, nil
}
