// Package servicetest gives the tests of a service a node on a real NATS server, in virtual time. It opens no socket, and
// starts none of a leader's background duties, so a test runs only the service that it creates.
//
// A test that needs only the exported names of its service belongs in this folder. Beside its service, it would link another large
// binary, and recompile the packages in between.
package servicetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/apps/metrics"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/service/provision"
	"github.com/fairlead/fairlead/internal/service/steps"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// Fixture is a node that has joined a NATS server, and leads all of its queues.
type Fixture struct {
	*node.Node
	NATS       *bubble.NATS
	Reconciler *provision.Reconciler
	Metrics    *metrics.Metrics
	Publisher  *node.Publisher
	Steps      *steps.Service
	Queue      *config.Queue // the queue named q, on which the methods act

	t *testing.T
}

// Run calls test in virtual time. The configuration needs a queue named q, and no nats section.
func Run(t *testing.T, yaml string, test func(*testing.T, *Fixture)) {
	t.Helper()
	text := "agent: {id: a}\nnats: {url: 'nats://127.0.0.1:4222'}\n" + yaml // the connection is in memory, so nothing dials this URL
	cfg, _, err := config.Parse("test.yaml", []byte(text), func(string) (string, bool) { return "", false })
	Must(t, err)
	bubble.Test(t, func(t *testing.T) { test(t, start(t, cfg)) })
}

func start(t *testing.T, cfg *config.Config) *Fixture {
	n, fail := node.New(cfg, hclog.NewNullLogger()), func(err error) { t.Error(err) }
	f := &Fixture{Node: n, NATS: bubble.StartNATS(t), Reconciler: provision.New(n, provision.Options{Fail: fail}), Steps: steps.New(n), t: t}
	f.Metrics = metrics.New(metrics.Options{Counters: &n.Counters, Queues: cfg.Queues, Logger: n.Log})
	f.Publisher = node.NewPublisher(n, f.Steps, f.Metrics, nil)
	n.Book.Observe(f.Steps)
	client, err := broker.Connect(t.Context(), broker.Options{
		NATS: cfg.NATS, Bucket: cfg.Coordination.Bucket, Agent: cfg.Agent.ID, Logger: n.Log, Counters: &n.Counters, Queues: cfg.Queues, InProcess: f.NATS,
		Hooks: n.BrokerHooks(),
	})
	Must(t, err)
	client.Streams.ExpectEvents(cfg)
	t.Cleanup(f.stop)
	Must(t, n.Join(client, time.Now(), node.Hooks{Duplicate: fail, Reconnected: f.Reconciler.Reconnected, DefinitionsChanged: f.Reconciler.DefinitionsChanged}))
	f.Reconciler.Start()
	for _, q := range cfg.Queues {
		bubble.Until(t, time.Minute, "queue "+q.Name+" serves", func() bool { return n.Serves(q.Name) })
	}
	f.Queue, _ = n.Applied("q")
	return f
}

func (f *Fixture) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	f.StopBackground()
	_, _ = f.ReturnAll(ctx) // this and Leave fail if the test has stopped the server
	for c := range f.Roster().Capsules() {
		c.Stop()
	}
	f.Book.Close()
	_ = f.Leave(ctx)
}

// Led returns the queue's definition, in the form that a leader's background duties ask for.
func (f *Fixture) Led() (config.Queue, bool) { return *f.Queue, true }

// Publish stores a job, and returns its sequence.
func (f *Fixture) Publish(p broker.Publication) uint64 {
	f.t.Helper()
	receipt, err := f.Publisher.Publish(f.t.Context(), "q", p)
	Must(f.t, err)
	return receipt.Seq
}

// Take delivers the jobs that the named capsule can start. It waits up to a second for the first one.
func (f *Fixture) Take(name string) []delivery.Delivery {
	f.t.Helper()
	messages, owner, err := f.Pull(f.t.Context(), name, capsule.Request{Max: 10, Wait: time.Second})
	Must(f.t, err)
	list, err := f.Book.Hand(owner, messages, time.Hour, nil)
	Must(f.t, err)
	f.Book.Written(list)
	return list
}

// Start publishes a job and delivers it. No other job may be ready to start.
func (f *Fixture) Start(p broker.Publication) delivery.Delivery {
	f.t.Helper()
	f.Publish(p)
	list := f.Take("q")
	if len(list) != 1 {
		f.t.Fatalf("%d jobs have started, want 1", len(list))
	}
	return list[0]
}

// Settle ends a delivery, and fails the test unless the leader accepts that.
func (f *Fixture) Settle(d delivery.Delivery, result api.Result) {
	f.t.Helper()
	list, err := delivery.Read([]api.Settlement{{Token: d.Token, Result: result}})
	Must(f.t, err)
	f.Want("the settlement", "ok", f.Book.Settle(f.t.Context(), list)[0].Status)
}

// Want compares the values got, printed and separated by spaces, with want.
func (f *Fixture) Want(what, want string, got ...any) {
	f.t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		f.t.Errorf("%s: got %q, want %q", what, text, want)
	}
}

// WantError expects err to be an API error with the given code, whose message contains text.
func (f *Fixture) WantError(err error, code api.Code, text string) {
	f.t.Helper()
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Code != code || !strings.Contains(e.Message, text) {
		f.t.Errorf("got the error %#v, want %s with %q", err, code, text)
	}
}

// Must ends the test if err is not nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
