package integration

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

const idQueue = "queues: [{name: jobs, fair_share: true, history: 1h, retry: {max_attempts: 2, backoff: [1h]}}]\n"

func (a *agent) cancelID(id string) {
	a.t.Helper()
	if _, stderr, code := command(a.t, a, "cancel", "jobs", "--id", id); code != 0 {
		a.t.Fatalf("cancel: %s", stderr)
	}
}

func TestAnExplicitWindowCoversJobsWithAndWithoutADelay(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		s := settings{nats: startNATS(t).url, yaml: idQueue}
		a, b := startAgent(t, s), startAgent(t, s)
		for i, delays := range [][2]string{{"1h", "0s"}, {"0s", "1h"}, {"1h", "1h"}} {
			id := fmt.Sprint("id", i)
			publish := func(at *agent, which int) api.Published {
				return at.publish("jobs", "x", "Fairlead-Id", id, "Fairlead-Key", "acme", "Fairlead-Delay", delays[which], "Fairlead-Dedup", "window")
			}
			for round := range 3 {
				first, second := publish(a, round%2), publish(b, 1-round%2)
				if first.Duplicate || !second.Duplicate || second.Seq != first.Seq || second.Delayed != first.Delayed {
					t.Errorf("%v, round %d: %+v, and then %+v", delays, round, first, second)
				}
				a.cancelID(id)
			}
		}
		a.publish("jobs", "soon", "Fairlead-Id", "ran", "Fairlead-Delay", "50ms")
		equal(t, "what runs", data(a.app("jobs").take(1, 10))[0], "soon")
		equal(t, "a duplicate of a delayed job that is done", b.publish("jobs", "again", "Fairlead-Id", "ran", "Fairlead-Dedup", "window").Duplicate, true)
		var expired api.JobList
		a.get("/v1/queues/jobs/jobs?state=expired", &expired)
		equal(t, "jobs that wait or have expired", int(a.queue("jobs").Waiting)+len(expired.Jobs), 0)
	})
}

func TestAnIDHasOneUnfinishedJob(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		s := settings{nats: startNATS(t).url, yaml: "queues: [{name: jobs, dedup_window: 200ms, retry: {max_attempts: 2, backoff: [1h]}}]\n"}
		a := startAgent(t, s)
		sync := func(more ...string) api.Published {
			return a.publish("jobs", "x", append([]string{"Fairlead-Id", "sync", "Fairlead-Key", "acme", "Fairlead-Dedup", "unfinished"}, more...)...)
		}
		blocked := func(by string, holder api.Published) {
			t.Helper()
			a.kill() // which also outlasts the window
			a = startAgent(t, s)
			for _, got := range []api.Published{sync(), sync("Fairlead-Delay", "1h")} {
				if holder.Duplicate || !got.Duplicate || got.Seq != holder.Seq || got.Delayed != holder.Delayed {
					t.Fatalf("beside the %s job %+v: %+v", by, holder, got)
				}
			}
		}
		blocked("delayed", sync("Fairlead-Delay", "1h"))
		a.cancelID("sync")
		job := sync()
		blocked("waiting", job)
		equal(t, "another tenant's id", a.publish("jobs", "y", "Fairlead-Id", "sync", "Fairlead-Dedup", "unfinished", "Fairlead-Delay", "1h").Duplicate, false)
		d := a.app("jobs").hold(1)[0]
		blocked("running", job)
		a.say(d, api.Settlement{Result: api.Nack})
		blocked("retrying", job)
		a.cancelID("sync")
		for _, result := range []api.Result{api.Ack, api.Ack, api.Reject} {
			equal(t, "a duplicate of a job that has ended", sync().Duplicate, false)
			d = a.app("jobs").hold(1)[0]
			equal(t, "the settlement", a.say(d, api.Settlement{Result: result}), api.StatusOK)
		}
		a.awaitDead("jobs", 1)
		if _, stderr, code := command(t, a, "dead", "retry", "jobs", "--all"); code != 0 {
			t.Fatal(stderr)
		}
		blocked("retried", api.Published{Seq: d.Seq + 1})
	})
}

func TestADeadLetterIsNotRetriedBesideAnUnfinishedJobOfItsID(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: idQueue})
		sync := func(data, delay string) api.Published {
			return a.publish("jobs", data, "Fairlead-Id", "sync", "Fairlead-Key", "acme", "Fairlead-Dedup", "unfinished", "Fairlead-Delay", delay)
		}
		for _, data := range []string{"first", "second"} {
			sync(data, "0s")
			a.say(a.app("jobs").hold(1)[0], api.Settlement{Result: api.Reject})
		}
		a.awaitDead("jobs", 2)
		retry := func(refused int) {
			t.Helper()
			stdout, stderr, code := command(t, a, "dead", "retry", "jobs", "--all")
			if n := strings.Count(stdout+stderr, "has not ended"); n != refused || (code == 0) != (refused == 0) {
				t.Fatalf("%d were refused, want %d; exit code %d: %s%s", n, refused, code, stdout, stderr)
			}
		}
		for _, delay := range []string{"0s", "1h"} {
			sync("newer", delay)
			retry(2)
			a.cancelID("sync")
		}
		for i, want := range []string{"first", "second"} {
			retry(1 - i)
			equal(t, "what runs", data(a.app("jobs").take(1, 10))[0], want)
		}
	})
}

func TestConcurrentPublishersMakeOneUnfinishedJob(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		s := settings{nats: startNATS(t).url, yaml: idQueue}
		agents := []*agent{startAgent(t, s), startAgent(t, s), startAgent(t, s)}
		for round := range 10 {
			var publishers sync.WaitGroup
			var stored atomic.Int32
			for i := range 12 {
				publishers.Go(func() {
					delay := []string{"0s", "10ms"}[i%2]
					if !agents[i%3].publish("jobs", "x", "Fairlead-Id", "sync", "Fairlead-Dedup", "unfinished", "Fairlead-Delay", delay).Duplicate {
						stored.Add(1)
					}
				})
			}
			d := agents[round%3].app("jobs").hold(1)[0]
			publishers.Wait()
			equal(t, "jobs that were stored", stored.Load(), 1)
			equal(t, "the ack", agents[0].say(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
	})
}

func TestJobsShowTheirKindInEveryState(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := settings{nats: startNATS(t).url, yaml: idQueue}
		a := startAgent(t, s)
		publish := func(id string, more ...string) {
			for _, kind := range []string{"mail", "sync"} {
				a.publish("jobs", "x", append([]string{"Fairlead-Id", id, "Fairlead-Dedup", "none", "Fairlead-Kind", kind}, more...)...)
			}
		}
		for _, result := range []api.Result{api.Ack, api.Reject, api.Nack, api.Extend} {
			publish(string(result))
			for _, d := range a.app("jobs").hold(2) {
				equal(t, "the settlement", a.say(d, api.Settlement{Result: result}), api.StatusOK)
			}
		}
		publish("gone", "Fairlead-Delay", "1h")
		a.cancelID("gone")
		publish("waits")
		publish("later", "Fairlead-Delay", "1h")
		for range 2 {
			var all, one api.JobList
			a.get("/v1/queues/jobs/jobs?kind=sync", &all)
			var states []string
			for _, job := range all.Jobs {
				states = append(states, job.Kind+" "+string(job.State))
			}
			slices.Sort(states)
			equal(t, "the list", fmt.Sprint(states), "[sync cancelled sync dead sync delayed sync done sync retrying sync running sync waiting]")
			if a.get("/v1/queues/jobs/jobs?id=waits", &one); len(one.Jobs) != 2 || one.Jobs[0].Kind != "sync" || one.Jobs[1].Kind != "mail" {
				t.Errorf("by id: %+v", one.Jobs)
			}
			a.kill()
			a = startAgent(t, s)
		}
	})
}
