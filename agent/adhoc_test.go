package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// startWithQueues runs an agent with the queues q0 to q6. The first one has a single active consumer.
func startWithQueues(t *testing.T) *Agent {
	t.Helper()
	dir := shortDir(t)
	cfg, _, err := config.Parse("test.yaml", fmt.Appendf(nil, `
agent: {id: test}
nats: {%s}
listen: {socket: %s/a.sock, probes_http: "", dashboard_http: ""}
queues: [{name: q0, single_active_consumer: true}, {name: q1}, {name: q2}, {name: q3}, {name: q4}, {name: q5}, {name: q6}]
`, embeddedServer(dir), dir), nil)
	if err != nil {
		t.Fatal(err)
	}
	a := New(cfg, testOptions(nil))
	t.Cleanup(func() { _ = a.Stop(context.Background()) })
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the streams are made", func() bool { return node.IsClosed(a.reconciler.Ready()) }) // Start waits for them only briefly
	return a
}

// combination names the queues whose bits are set.
func combination(bits int) string {
	var queues []string
	for i := range 7 {
		if bits>>i&1 == 1 {
			queues = append(queues, fmt.Sprint("q", i))
		}
	}
	return "queues:" + strings.Join(queues, ",")
}

func waitUntil(t *testing.T, what string, condition func() bool) {
	t.Helper()
	bubble.Until(t, time.Minute, what, condition)
}

func TestAdHocCapsulesAreBoundedAndGoAway(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := startWithQueues(t)
		ctx, endAll := context.WithCancel(t.Context())
		first, endFirst := context.WithCancel(ctx)
		var pulls sync.WaitGroup
		for i, ctx := range append([]context.Context{first}, slices.Repeat([]context.Context{ctx}, node.MaxAdHoc-1)...) {
			pulls.Go(func() { _, _, _ = a.node.Pull(ctx, combination(i+1), capsule.Request{Max: 1, Wait: time.Hour}) })
			waitUntil(t, "the pull is open", func() bool { c := a.node.Capsule(combination(i + 1)); return c != nil && c.Status().Pulls == 1 })
		}
		more := combination(node.MaxAdHoc + 2)
		if _, _, err := a.node.Pull(ctx, more, capsule.Request{Max: 1}); !errors.Is(err, node.ErrTooManyAdHoc) {
			t.Errorf("one more, while all are in use: %v", err)
		}
		endFirst()
		waitUntil(t, "an unused one makes room", func() bool { _, _, err := a.node.Pull(ctx, more, capsule.Request{Max: 1}); return err == nil })
		if a.node.Capsule(combination(1)) != nil || len(a.reporter.Status().Capsules) != 7+node.MaxAdHoc {
			t.Errorf("there are %d capsules", len(a.reporter.Status().Capsules))
		}
		endAll()
		pulls.Wait()
		if a.node.RemoveUnusedAdHoc(time.Hour); len(a.reporter.Status().Capsules) != 7+node.MaxAdHoc {
			t.Error("one that was just used is gone")
		}
		waitUntil(t, "all are gone", func() bool { a.node.RemoveUnusedAdHoc(0); return len(a.reporter.Status().Capsules) == 7 })
		if rivals, _ := a.node.Group.Rivals("q0", "q0"); len(rivals) > 0 || a.node.Leases.Find(combination(3), "q0") != nil {
			t.Errorf("the lease still has candidates: %v", rivals)
		}
		if _, err := a.publisher.Publish(t.Context(), "q0", broker.Publication{}); err != nil {
			t.Fatal(err)
		}
		if got, _, err := a.node.Pull(t.Context(), "q0", capsule.Request{Max: 1, Wait: time.Minute}); err != nil || len(got) != 1 {
			t.Errorf("the file's capsule does not get the lease: %d jobs, %v", len(got), err)
		}
	})
}

// A pull that meets the removal of its capsule must not report an empty queue.
func TestAPullOutlivesTheRemovalOfItsCapsule(t *testing.T) {
	t.Parallel()
	a := startWithQueues(t)
	const name = "queues:q1,q2"
	if _, _, err := a.node.Pull(t.Context(), name, capsule.Request{Max: 1}); err != nil { // this creates the capsule
		t.Fatal(err)
	}
	if _, err := a.publisher.Publish(t.Context(), "q1", broker.Publication{}); err != nil {
		t.Fatal(err)
	}
	stopped := make(chan bool)
	go a.node.Reconfigure(func() {
		stopped <- a.node.Capsule(name).StopUnused()
		time.Sleep(50 * time.Millisecond) // a slow removal
		a.node.RemoveAdHocLocked(name)
	})
	if !<-stopped {
		t.Fatal("the capsule is in use")
	}
	if got, _, err := a.node.Pull(t.Context(), name, capsule.Request{Max: 1, Wait: time.Minute}); err != nil || len(got) != 1 {
		t.Errorf("%d jobs, %v", len(got), err)
	}
}
