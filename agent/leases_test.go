package agent

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// startAgent starts an agent of its own server, with these queues' definitions changed, and stops it in the end.
func startAgent(t *testing.T, change func(*config.Config)) *Agent {
	t.Helper()
	dir := shortDir(t)
	cfg := settings(t, dir, embeddedServer(dir))
	if change != nil {
		change(cfg)
	}
	a := New(cfg, testOptions(nil))
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)
	if err := a.Start(ctx); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Stop(context.Background()) })
	eventually(t, "the streams are made", func() bool { return node.IsClosed(a.reconciler.Ready()) }) // Start waits for them only briefly
	return a
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	bubble.Until(t, 20*time.Second, what, ok)
}

// A queue that gets a single active consumer, loses it and gets it again: the capsule may notice the last of it only, and
// has then nothing new to say. The new candidate wants the lease all the same.
func TestCandidateThatWasMadeAnewWantsTheLease(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := startAgent(t, func(c *config.Config) { c.Queues[0].SingleActiveConsumer = true })
		wants := func() bool {
			one := a.node.Leases.Find("primary", "orders")
			return one != nil && one.Status().Wanted
		}
		if wants() {
			t.Fatal("the lease is wanted without an app")
		}
		a.node.Leases.Want("primary", "orders", true)
		eventually(t, "the lease is wanted", wants)
		def, _ := a.node.Group.Definition("orders")
		for _, single := range []bool{false, true} {
			def.SingleActiveConsumer = single
			a.node.Leases.Define(def, a.node.Settings().Capsules[0])
		}
		eventually(t, "the lease is wanted again", wants)
		a.node.Leases.Want("primary", "orders", false)
		eventually(t, "the lease is not wanted any more", func() bool { return !wants() })
	})
}

// Two capsules of one agent on one queue are rivals, too: each is told as soon as the other has an app.
func TestCapsulesOfOneAgentAreRivals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := startAgent(t, func(c *config.Config) {
			second := c.Capsules[0]
			second.Name = "second"
			c.Capsules = append(c.Capsules, second)
		})
		rivals := func() int {
			list, _ := a.node.Group.Rivals("orders", "second")
			return len(list)
		}
		synctest.Wait() // the notifications of the start are over
		told := make(chan int, 100)
		a.node.Group.Notify(func([]string) { told <- rivals() })
		for _, want := range []int{1, 0} {
			a.node.Group.SetDemand("primary", want > 0)
			select {
			case got := <-told:
				if got != want {
					t.Errorf("the other capsule has %d rivals, want %d", got, want)
				}
			case <-time.After(20 * time.Second):
				t.Fatal("nobody is told that a capsule of this agent got or lost its app")
			}
		}
	})
}
