package conformance

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// duringFault has a worker of each client running when the fault comes, and judges all of them after it.
func duringFault(t *testing.T, name string, url string, job string, fault func(*agent), judge func(*scene, *worker), options ...func(*agent)) {
	queues := map[string][2]string{"probe": {}}
	for _, p := range programs {
		queues[p.name] = [2]string{", ack_wait: 10s"}
	}
	a := newAgent(t, url, queues, options...)
	a.publish(t, "probe", quick)
	workers := map[string]*worker{}
	for _, p := range programs {
		if p.missing() == nil {
			workers[p.name] = p.start(t, a.socket, p.name, 4)
			a.publish(t, p.name, job)
		}
	}
	for _, w := range workers {
		w.await(1, "start")
	}
	fault(a)
	t.Run("after", func(t *testing.T) {
		for _, p := range programs {
			t.Run(p.name, func(t *testing.T) { // not parallel, or the agent and its workers would idle until a slot is free
				p.check(t)
				results.note(t, name, p)
				w := workers[p.name]
				w.t = t
				judge(&scene{t, p, a, p.name}, w)
			})
		}
	})
}

// A job that runs while the agent is killed and started again is not run a second time.
func TestAgentKilled(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	var kept api.Status // what a token of the killed agent is to the next one
	restart := func(a *agent) {
		got, err := a.app.Pull(t.Context(), client.PullRequest{Capsule: "probe", Wait: patience})
		if err != nil || len(got.Deliveries) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		a.Kill()
		a.start()
		answers, err := a.app.Settle(t.Context(), []api.Settlement{{Token: got.Deliveries[0].Token, Result: api.Ack}})
		if err != nil {
			t.Fatal(err)
		}
		kept = answers[0].Status
	}
	duringFault(t, "a killed agent", newBroker(t).url(), `{"ms":4000}`, restart, func(s *scene, w *worker) {
		s.put(quick)
		await(s.T, "both messages are handled", func() bool {
			done := map[uint64]bool{}
			for _, e := range w.all("end") {
				done[e.Seq] = done[e.Seq] || !e.Revoked
			}
			return len(done) == 2
		})
		s.finished()
		w.stop()
		if len(w.all("start")) != 2 || kept != api.StatusOK {
			s.Errorf("2 messages were not started once each, or an ack with a token of the killed agent was answered %q: %v", kept, w)
		}
	})
}

// What ends while NATS is away is settled when it is back, and the worker goes on.
func TestNATSAway(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	b := newBroker(t)
	duringFault(t, "NATS away for seconds", b.url(), `{"ms":1500}`, func(*agent) { b.away(4 * time.Second) }, func(s *scene, w *worker) {
		w.await(1, "end")
		await(s.T, "publishing works again", func() bool {
			_, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: []byte(quick), ID: "after"})
			return err == nil
		})
		w.await(2, "end")
		s.finished()
		if n := w.stop(); n != 2 || len(w.all("start")) != 2 {
			s.Errorf("handled %d, want both messages once: %v", n, w)
		}
	})
}
