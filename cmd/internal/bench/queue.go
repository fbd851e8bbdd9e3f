package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// name is that of the queue, and of the capsule that reads it.
const name = "default"

// file is the configuration of an agent.
const file = `
nats: {url: %q, prefix: %s}
log: {level: error, format: text}
listen: {socket: %[3]s/agent.sock, admin_socket: %[3]s/admin.sock, probes_http: "", dashboard_http: ""}
coordination: {bucket: %[2]s, lead: %[4]t}
queues: [{name: default, priority_levels: 3, fair_share: {by: %[7]s}, storage: {replicas: %[5]d}, %[6]s}]
capsules: [{name: default, queues: [default], concurrency: 1024}]
`

// queue measures the messages that handlers finish through agents.
func (b *bench) queue(ctx context.Context, c Case) (r Result, err error) {
	err = b.withAgents(ctx, c, func(apps []*client.Client) error {
		if err := b.publish(ctx, apps[0], c); err != nil {
			return err
		}
		r, err = b.rate(ctx, c, func(ctx context.Context, done func()) error {
			if c.single {
				return together(handlers, func(int) error { return single(ctx, apps[0], done) })
			}
			return together(len(apps), func(i int) error {
				return apps[i].Work(ctx, name, handlers/len(apps), func(context.Context, *client.Message) error { done(); return nil })
			})
		})
		if err != nil {
			return err
		}
		q, err := apps[0].Queue(ctx, name, 1)
		if want := uint64(c.whale + b.Messages - r.N); err == nil && q.Waiting+q.InFlight != want {
			return fmt.Errorf("%w: %d wait and %d are in flight at the end, of %d", ErrCount, q.Waiting, q.InFlight, want)
		}
		return err
	})
	return r, err
}

// single pulls one message at a time until ctx ends, and finishes each with the next pull.
func single(ctx context.Context, app *client.Client, done func()) error {
	var settle []api.Settlement
	for {
		got, err := app.Pull(ctx, client.PullRequest{Capsule: name, Max: 1, Wait: time.Minute, Settle: settle})
		if ctx.Err() != nil {
			_, err = app.Settle(context.WithoutCancel(ctx), settle)
		}
		if ctx.Err() != nil || err != nil {
			return err
		}
		settle = settle[:0]
		for i := range got.Deliveries {
			settle = append(settle, api.Settlement{Token: got.Deliveries[i].Token, Result: api.Ack})
			done()
		}
	}
}

// withAgents calls measure with a client of each agent of c. They share an empty queue, which the first one leads.
func (b *bench) withAgents(ctx context.Context, c Case, measure func(apps []*client.Client) error) (err error) {
	s, err := b.serversFor(ctx, c)
	if err != nil {
		return err
	}
	prefix := newPrefix()
	defer func() { err = errors.Join(err, s.remove(prefix)) }()
	var apps []*client.Client
	for i := range c.agents {
		dir, err := os.MkdirTemp(b.Dir, "")
		if err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		defer os.RemoveAll(dir)
		path := filepath.Join(dir, "fairlead.yaml")
		if err := os.WriteFile(path, fmt.Appendf(nil, file, s.url, prefix, dir, i == 0, c.replicas, c.settings, cmp.Or(c.by, "turns")), 0o600); err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		stop, err := b.Start("run", "--config", path)
		if err != nil {
			return err
		}
		defer stop()
		app := client.New(filepath.Join(dir, "agent.sock"))
		defer app.Close()
		starting, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		if err := app.WaitReady(starting); err != nil {
			return err
		}
		apps = append(apps, app)
	}
	return measure(apps)
}

// publish stores the backlog of c.
func (b *bench) publish(ctx context.Context, app *client.Client, c Case) error {
	data := strings.Repeat("x", payloadSize)
	in, out := io.Pipe()
	defer in.Close()
	go func() {
		for range c.whale {
			fmt.Fprintf(out, "{\"data\":%q,\"priority\":0,\"key\":\"whale\"}\n", data)
		}
		levels := 3
		if c.whale > 0 {
			levels = 1 // none but the whale's level
		}
		for i := range b.Messages {
			id := ""
			if c.ids {
				id = fmt.Sprintf(`,"id":"order-%d"`, i)
			}
			fmt.Fprintf(out, "{\"data\":%q,\"priority\":%d,\"key\":\"tenant-%d\"%s}\n", data, i%levels, i/levels%c.tenants, id)
		}
		_ = out.Close()
	}()
	return app.PublishBatch(ctx, name, in, func(line client.BatchLine) error {
		if line.Result.Error != nil {
			return fmt.Errorf("bench: publish: %w", line.Result.Error)
		}
		return nil
	})
}
