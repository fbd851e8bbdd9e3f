package events

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

func emit(t *testing.T, em *Emitter, topic string, n int) {
	t.Helper()
	for range n {
		_, err := em.Emit(t.Context(), broker.Publication{Kind: topic}, em.Subscribers(topic))
		servicetest.Must(t, err)
	}
}

func TestAnEventReachesOnlyItsSubscribers(t *testing.T) {
	const file = `queues: [{name: q, subscribe: [orders.created]}, {name: audit, subscribe: ["orders.>"]}, {name: other}]`
	servicetest.Run(t, file, func(t *testing.T, f *servicetest.Fixture) {
		em := New(f.Node)
		em.NoteReload()
		began := time.Now()
		for topic, want := range map[string]string{"orders.created": "2", "orders.paid": "1", "users.created": "0"} {
			f.Want("the subscribers of "+topic, want, len(em.Subscribers(topic)))
			emit(t, em, topic, 1)
		}
		f.Want("whether it waited for subscriptions that are in force", "false", time.Since(began) >= subscriptionTimeout)
		time.Sleep(5 * time.Second)
		f.Want("the jobs of each queue", "1 2 0", len(f.Take("q")), len(f.Take("audit")), len(f.Take("other")))
	})
}

func TestAFullQueueReportsItsLagAndThenItsLoss(t *testing.T) {
	const file = "events: {max_age: 2m}\nqueues: [{name: q, subscribe: [orders.created], limits: {max_messages: 2}}]"
	servicetest.Run(t, file, func(t *testing.T, f *servicetest.Fixture) {
		em := New(f.Node)
		f.Go(em.WatchSubscriptions)
		emit(t, em, "orders.created", 5)
		emit(t, em, "users.created", 1)
		for _, want := range []string{"3 0 0", "3 0 1", "0 3 1"} {
			time.Sleep(45 * time.Second)
			var s api.AgentStatus
			em.DescribeSubscriptions(&s)
			f.Want("lag, loss, warnings", want, s.Subscriptions[0].Lag, s.Subscriptions[0].AgedOut, len(s.Warnings))
		}
	})
}

func TestAFloodThatDropsWaitingEventsBetweenTwoMeasurementsIsReported(t *testing.T) {
	const file = `
events: {max_bytes: 1MiB}
queues: [{name: q, subscribe: [orders.created], limits: {max_messages: 2}}, {name: audit, subscribe: [orders.created]}]`
	for _, idle := range []time.Duration{0, time.Minute + 100*time.Millisecond} {
		servicetest.Run(t, file, func(t *testing.T, f *servicetest.Fixture) {
			em := New(f.Node)
			f.Go(em.WatchSubscriptions)
			time.Sleep(idle)
			emit(t, em, "orders.created", 5)
			time.Sleep(500 * time.Millisecond)
			for range 30 {
				_, err := em.Emit(t.Context(), broker.Publication{Kind: "users.created", Data: make([]byte, 100_000)}, nil)
				servicetest.Must(t, err)
			}
			time.Sleep(1500 * time.Millisecond)
			var s api.AgentStatus
			em.DescribeSubscriptions(&s)
			if len(s.Warnings) != 1 || !strings.HasPrefix(s.Warnings[0], "queue q ") || !strings.Contains(s.Warnings[0], "lost events") {
				t.Errorf("after %v, the warnings are %q, want one about the full queue", idle, s.Warnings)
			}
		})
	}
}

func TestRetentionIsKnownWithoutNATS(t *testing.T) {
	for file, want := range map[string]string{
		"queues: [{name: q}]":                        "0s",
		"queues: [{name: q, subscribe: [a]}]":        "72h1m0s",
		"queues: [{name: q}]\nevents: {max_age: 1h}": "1h1m0s",
	} {
		servicetest.Run(t, file, func(t *testing.T, f *servicetest.Fixture) {
			f.Want(file, want, New(f.Node).Retention(t.Context()))
			f.NATS.Stop()
			f.Want(file+" without NATS", want, New(f.Node).Retention(t.Context()))
		})
	}
}
