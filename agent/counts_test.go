package agent

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// Who looks at a queue while NATS is away is told so, and not that nothing waits.
func TestNobodyPeeksWithoutNATS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := bubble.StartNATS(t)
		a := New(settings(t, shortDir(t), "url: nats://in-process"), testOptions(server))
		if err := a.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer a.Stop(t.Context())
		c := clientOf(t, a, a.node.Settings().Listen.Socket)
		if _, err := c.Publish(t.Context(), "orders", client.Message{Data: []byte("m")}); err != nil {
			t.Fatal(err)
		}
		if got, err := c.Peek(t.Context(), client.PeekRequest{Queue: "orders", Max: 1}); err != nil || len(got.Messages) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		server.Stop()
		eventually(t, "the agent notices", func() bool { return !a.node.Client.Connected() })
		if got, err := c.Peek(t.Context(), client.PeekRequest{Queue: "orders", Max: 1}); err == nil {
			t.Errorf("without NATS there are %+v", got)
		}
	})
}

// Who cancels by an id or a tenant means its delayed messages, too.
func TestDelayedMessagesAreCancelled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := startAgent(t, nil)
		app, operator := clientOf(t, a, a.node.Settings().Listen.Socket), clientOf(t, a, a.node.Settings().Listen.AdminSocket)
		acme := "acme"
		for _, m := range []client.Message{{Key: acme, ID: "1"}, {Key: acme, ID: "2"}, {Key: acme}, {Key: "globex", ID: "1"}, {Key: "globex", ID: "2"}} {
			m.Delay = time.Hour
			if _, err := app.Publish(t.Context(), "orders", m); err != nil {
				t.Fatal(err)
			}
		}
		for i, c := range []struct {
			which api.CancelRequest
			want  int
		}{{api.CancelRequest{ID: "1", Key: &acme}, 1}, {api.CancelRequest{ID: "2"}, 2}, {api.CancelRequest{Key: &acme}, 1}} {
			if got, err := operator.Cancel(t.Context(), "orders", c.which); err != nil || got.Waiting != c.want || got.Running != 0 {
				t.Errorf("%d: %+v, %v; want %d", i, got, err, c.want)
			}
		}
		if left, err := operator.Delayed(t.Context(), "orders", 10); err != nil || len(left.Delayed) != 1 || left.Delayed[0].Key != "globex" || left.Delayed[0].ID != "1" {
			t.Errorf("left are %+v, %v", left, err)
		}
	})
}
