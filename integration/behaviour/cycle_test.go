//go:build long

package behaviour

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A worker's cycle is one pull that acks its finished jobs, and asks for the next ones.

const journalWrites = "fl.j.q"

// cycleLimits lists the settings that keep the running jobs at the number of handlers.
var cycleLimits = map[string]string{
	"capsule": "queues: [{name: q, fair_share: true}]\ncapsules: [{name: q, queues: [q], concurrency: %d}]\n",
	"tenant":  "queues: [{name: q, fair_share: true, history: 1h, plans: {default: {in_flight: %d}}}]\ncapsules: [{name: q, queues: [q], concurrency: 1000}]\n",
}

// forEachBusyWorker runs the test with an app that holds as many jobs as a limit allows, in front of a backlog.
func forEachBusyWorker(t *testing.T, handlers int, test func(t *testing.T, a *harness.Agent, held []api.Delivery, nats *harness.CallProxy)) {
	for limit, settings := range cycleLimits {
		for _, place := range []string{"leader", "other"} {
			harness.RunVirtually(t, fmt.Sprint(handlers, "/", limit, "/", place), func(t *testing.T) {
				nats, yaml := harness.StartNATS(t).CallProxy(), fmt.Sprintf(settings, handlers)
				a := harness.StartAgent(t, harness.Settings{ID: "leader", NATS: nats.URL, YAML: yaml})
				if place == "other" {
					a = harness.StartAgent(t, harness.Settings{ID: "other", NATS: nats.URL, YAML: yaml + "coordination: {lead: false}\n"})
				}
				a.App("q").WantEmpty()
				a.Batch("q", harness.BatchJobs(10*handlers, "job", harness.BatchJob{Key: "acme"})...)
				harness.Eventually(t, "the leader knows the backlog", harness.Timeout, func() bool { return int(a.Queue("q").Waiting) == 10*handlers })
				test(t, a, a.App("q").Hold(handlers), nats)
			})
		}
	}
}

func TestAWorkersCycleTakesOneJournalRecord(t *testing.T) {
	for _, handlers := range []int{10, 64} {
		forEachBusyWorker(t, handlers, func(t *testing.T, a *harness.Agent, held []api.Delivery, nats *harness.CallProxy) {
			app := a.App("q")
			for cycle := range 8 {
				synctest.Wait() // the leader reads ahead while the handlers run
				nats.Arm(harness.CallFault{})
				app.Ack(held...)
				held = app.Pull(handlers, time.Second)
				harness.Equal(t, "the jobs of a cycle", len(held), handlers)
				harness.Equal(t, fmt.Sprint("the records of cycle ", cycle), nats.Disarm()[journalWrites], 1)
			}
			app.Flush()
		})
	}
}

func TestLimitsHoldIfTheRecordOfACycleFails(t *testing.T) {
	const handlers, finished = 10, 4
	forEachBusyWorker(t, handlers, func(t *testing.T, a *harness.Agent, held []api.Delivery, nats *harness.CallProxy) {
		for _, lost := range []bool{false, true} {
			nats.Arm(harness.CallFault{Kind: journalWrites, Number: 1, Lost: lost})
			ofRival := make(chan []api.Delivery)
			go func() { ofRival <- a.App("q").Pull(handlers, 6*time.Second) }()
			app := a.App("q")
			app.Ack(held[:finished]...)
			held = append(held[finished:], app.Pull(handlers, 6*time.Second)...)
			held = append(held, <-ofRival...)
			app.Flush()
			harness.Equal(t, "the fault has met a record", nats.Disarm()[journalWrites] > 0, true)
			harness.Equal(t, "the running handlers", len(held), handlers)
			harness.Equal(t, "the capsule's jobs", a.Capsule("q").InFlight, handlers)
			harness.Equal(t, "the queue's running jobs", a.Queue("q").InFlight, handlers)
		}
	})
}

func TestASingleConsumersQueueKeepsItsPlaceInACycle(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{ID: "a", NATS: harness.StartNATS(t).URL,
			YAML: "queues: [{name: first, single_active_consumer: true}, {name: second}]\ncapsules: [{name: c, queues: [first, second], concurrency: 1}]\n"})
		a.Batch("first", harness.BatchJobs(5, "job", harness.BatchJob{})...)
		app := a.App("c")
		app.Ack(app.Hold(1)...)
		a.Publish("second", "x")
		for _, d := range app.Take(4, 1) {
			harness.Equal(t, "the queue of the next job", d.Queue, "first")
		}
	})
}
