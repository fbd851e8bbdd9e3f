package agent

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// A drain is over only when nothing is on its way to an app any more: an app that gets something while the agent begins to
// drain has its time to settle it. When the drain begins between two messages is left to chance, again and again.
func TestNothingIsHandedOutAfterADrain(t *testing.T) {
	for round := range longtest.Size(3, 15) {
		dir := shortDir(t)
		a := New(settings(t, dir, embeddedServer(dir)), Options{})
		if err := a.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		c := clientOf(t, a, a.node.Settings().Listen.Socket)
		for range 300 {
			if _, err := c.Publish(t.Context(), "orders", client.Message{Data: []byte("m")}); err != nil {
				t.Fatal(err)
			}
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			var settle []api.Settlement
			for {
				got, err := c.Pull(context.Background(), client.PullRequest{Capsule: "primary", Settle: settle})
				if err != nil || got.Draining && len(got.Deliveries) == 0 {
					return
				}
				settle = nil
				for _, d := range got.Deliveries {
					settle = append(settle, api.Settlement{Token: d.Token, Result: api.Ack})
				}
			}
		}()
		for a.node.Book.Stats().Handed < uint64(10+7*round) {
			time.Sleep(100 * time.Microsecond)
		}
		if err := a.Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		handed := a.node.Book.Stats().Handed
		if n := a.node.Capsule("primary").Status().InFlight + a.node.Book.InFlight(); n != 0 {
			t.Errorf("round %d: %d are out at the end of the drain", round, n)
		}
		if err := a.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		<-ended
		c.Close()
		if later := a.node.Book.Stats().Handed - handed; later != 0 {
			t.Errorf("round %d: %d were handed out after the drain", round, later)
		}
	}
}

// What apps still hold when the drain timeout has passed stays theirs until the agent is stopped: they can settle it.
func TestADrainThatTimesOutTakesNothingAway(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := startAgent(t, func(c *config.Config) { c.Agent.DrainTimeout = 100 * time.Millisecond })
		c := clientOf(t, a, a.node.Settings().Listen.Socket)
		if _, err := c.Publish(t.Context(), "orders", client.Message{Data: []byte("m")}); err != nil {
			t.Fatal(err)
		}
		got, err := c.Pull(t.Context(), client.PullRequest{Capsule: "primary", Wait: 10 * time.Second})
		if err != nil || len(got.Deliveries) != 1 {
			t.Fatalf("%d came, %v", len(got.Deliveries), err)
		}
		if err := a.Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if n := a.node.Book.InFlight(); n != 1 {
			t.Errorf("%d are in the app's hands after the drain, want 1", n)
		}
		results, err := c.Settle(t.Context(), []api.Settlement{{Token: got.Deliveries[0].Token, Result: api.Ack}})
		if err != nil || len(results) != 1 || results[0].Status != api.StatusOK {
			t.Errorf("the late ack is answered with %+v, %v", results, err)
		}
	})
}
