package broker

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/credentials"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// Two agents never write to one store; the next one may when the first has stopped.
func TestEmbeddedStoreIsLocked(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := config.NATS{Embedded: &config.Embedded{SyncInterval: time.Minute, StoreDir: t.TempDir()}, Prefix: "fl"}
		first := connect(t, Options{NATS: cfg})
		if s := first.Connection(); !s.Connected || !s.Embedded || s.URL != "" || !strings.HasPrefix(s.Server, "fairlead-embedded") {
			t.Errorf("%+v", s)
		}
		_, err := Connect(testContext(t), Options{NATS: cfg, Bucket: "fairlead", Logger: hclog.NewNullLogger()})
		if err == nil || !strings.Contains(err.Error(), "in use by another process") {
			t.Fatalf("the second agent: %v", err)
		}
		first.Close()
		first.Close()
		connect(t, Options{NATS: cfg})
	})
}

// A file with a secret that is not one is told before anybody is connected to.
func TestConnectWithoutItsSecret(t *testing.T) {
	cfg := config.NATS{URLs: []string{"nats://127.0.0.1:1"}, TokenFile: filepath.Join(t.TempDir(), "none")}
	c, err := Connect(testContext(t), Options{NATS: cfg, Logger: hclog.NewNullLogger()})
	if err == nil {
		c.Close()
	}
	if !errors.Is(err, credentials.ErrFile) || !strings.Contains(err.Error(), "nats.token_file") {
		t.Errorf("%v", err)
	}
}

// What is stored in the embedded server is there after a restart of the agent.
func TestEmbeddedRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := config.NATS{Embedded: &config.Embedded{SyncInterval: time.Minute, StoreDir: t.TempDir()}, Prefix: "fl"}
		r := rigOf(t, connect(t, Options{NATS: cfg}), definition(nil))
		first := r.publish(0, "a", "kept")
		r.settle(r.take(1)[0], queue.Nack, "boom")
		r.seat().Close()
		r.Close()

		again := rigOf(t, connect(t, Options{NATS: cfg}), definition(nil))
		if again.Boot() == r.Boot() {
			t.Error("two runs share a boot id")
		}
		if m := again.take(1)[0]; m.Seq != first.Seq || m.Attempt != 2 || string(m.Data) != "kept" {
			t.Errorf("%+v", m)
		}
	})
}

// Without a server Connect gives a client that goes on looking, and tells what is the matter.
func TestConnectLater(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t)
		s.stop()
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		o := s.options()
		o.Bucket, o.Logger = "fairlead", hclog.NewNullLogger()
		c, err := Connect(ctx, o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		if c.Connected() {
			t.Fatal("connected to nothing")
		}
		until(t, "the reason is known", func() bool { return c.Connection().LastError != "" })
		if problems := c.CheckAccess(testContext(t), nil); len(problems) != 1 || !strings.Contains(problems[0], "cannot be reached") || !strings.Contains(problems[0], "refused") {
			t.Errorf("problems are %q", problems)
		}
		up := make(chan bool, 10)
		c.Notify(func(is bool) { up <- is })
		s.start()
		if !wait(t, up, "word of the connection") || !c.Connected() {
			t.Error("not connected")
		}
		s.stop()
		if wait(t, up, "word of the loss") {
			t.Error("told of a connection")
		}
	})
}

func TestCheckAccess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		fresh := definition(func(q *config.Queue) { q.Name = "fresh" })
		r.publish(0, "a", "x")
		before := r.stored()
		if problems := r.CheckAccess(testContext(t), []config.Queue{r.q, fresh}); problems != nil {
			t.Errorf("problems are %q", problems)
		}
		o := r.nats.options()
		o.Bucket = "another-bucket"
		another := connect(t, o)
		if problems := another.CheckAccess(testContext(t), nil); problems != nil {
			t.Errorf("problems of a bucket that may be made: %q", problems)
		}
		names := 0
		for range r.wire.JS.Current().StreamNames(testContext(t)).Name() {
			names++
		}
		if consumers := r.info("FL_Q_orders").State.Consumers; names != 4 || r.stored() != before || consumers != 0 {
			t.Errorf("the check left %d streams, %d messages, %d consumers", names, r.stored(), consumers)
		}
	})
}

func TestCheckAccessFindsStreams(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t)
		r := s.rig(nil)
		for _, cfg := range []jetstream.StreamConfig{
			{Name: "OTHER", Subjects: []string{"fl.q.taken.>"}}, {Name: "FL_Q_theirs", Subjects: []string{"theirs"}, Retention: jetstream.InterestPolicy},
		} {
			if _, err := r.wire.JS.CreateStream(testContext(t), cfg); err != nil {
				t.Fatal(err)
			}
		}
		problems := r.CheckAccess(testContext(t), []config.Queue{
			definition(func(q *config.Queue) { q.Name = "taken" }), definition(func(q *config.Queue) { q.Name = "theirs" }),
		})
		if len(problems) != 2 || !strings.Contains(problems[0], "OTHER already uses") || !strings.Contains(problems[1], "not created by Fairlead") {
			t.Errorf("problems are %q", problems)
		}
	})
}

func TestCheckAccessWithoutJetStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t, func(o *server.Options) { o.JetStream = false })
		c := connect(t, s.options())
		if problems := c.CheckAccess(testContext(t), []config.Queue{definition(nil)}); len(problems) != 1 || !strings.Contains(problems[0], "JetStream is not enabled") {
			t.Errorf("problems are %q", problems)
		}
		bucket := c.Streams.EnsureBucket(testContext(t), config.Coordination{})
		for what, err := range map[string]error{"bucket": bucket, "stream": c.Streams.Ensure(testContext(t), definition(nil))} {
			if !errors.Is(err, wire.ErrNoJetStream) || !errors.Is(err, wire.ErrUnavailable) || strings.Contains(err.Error(), wire.ErrUnavailable.Error()) {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}

// Each right that is missing is named, with the subject.
func TestCheckAccessRights(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newExternalServer(t, func(o *server.Options) {
			o.Users = []*server.User{
				{Username: "admin", Password: "admin"},
				{Username: "weak", Password: "weak", Permissions: &server.Permissions{
					Publish: &server.SubjectPermission{Deny: []string{
						"fl.q.>", "$JS.API.STREAM.MSG.DELETE.>", "$JS.API.CONSUMER.CREATE.FL_Q_orders.>", "$JS.API.STREAM.CREATE.>", "$KV.>",
					}},
					Subscribe: &server.SubjectPermission{Deny: []string{"fl.new.>"}},
				}},
			}
		})
		s.user = "admin:admin@"
		strong := s.rig(nil)
		fresh := definition(func(q *config.Queue) { q.Name = "fresh" })
		if problems := strong.CheckAccess(testContext(t), []config.Queue{strong.q, fresh}); problems != nil {
			t.Errorf("an identity that may everything has problems: %q", problems)
		}
		s.user = "weak:weak@"
		weak := connect(t, s.options())
		problems := weak.CheckAccess(testContext(t), []config.Queue{strong.q, fresh})
		want := []string{
			`queue orders: may not publish: * "fl.q.orders.d._"`,
			`queue orders: may not remove finished jobs: * "$JS.API.STREAM.MSG.DELETE.FL_Q_orders"`,
			`queue orders: may not begin to read many messages: * "$JS.API.CONSUMER.CREATE.FL_Q_orders.`,
			`queue orders: may not be notified of new jobs: * "fl.new.orders.`,
			`queue orders: may not move and cancel delayed jobs: * "$JS.API.STREAM.MSG.DELETE.FL_DELAY_orders"`,
			`queue fresh: may not make stream FL_Q_fresh, which does not exist * "$JS.API.STREAM.CREATE.FL_Q_fresh"`,
			`queue fresh: may not make stream FL_DELAY_fresh, which does not exist * "$JS.API.STREAM.CREATE.FL_DELAY_fresh"`,
			`journal of queue fresh: may not make stream FL_J_fresh, which does not exist * "$JS.API.STREAM.CREATE.FL_J_fresh"`,
			`bucket fairlead: may not be written: * "$KV.fairlead.sync"`,
		}
		if len(problems) != len(want) {
			t.Fatalf("problems are\n%s", strings.Join(problems, "\n"))
		}
		for i, w := range want {
			begin, end, _ := strings.Cut(w, " * ")
			if !strings.HasPrefix(problems[i], begin) || !strings.Contains(problems[i], end) {
				t.Errorf("problem %d is %q, want %q", i, problems[i], w)
			}
		}
	})
}
