//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const idQueue = "queues: [{name: jobs, fair_share: true, history: 1h, retry: {max_attempts: 2, backoff: [1h]}}]\n"

func cancelID(a *harness.Agent, id string, flags ...string) {
	a.T.Helper()
	if _, stderr, code := harness.Command(a.T, a, append([]string{"cancel", "jobs", "--id", id}, flags...)...); code != 0 {
		a.T.Fatalf("cancel: %s", stderr)
	}
}

func TestAnExplicitWindowCoversJobsWithAndWithoutADelay(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: idQueue}
		a, b := harness.StartAgent(t, s), harness.StartAgent(t, s)
		for i, delays := range [][2]string{{"1h", "0s"}, {"0s", "1h"}, {"1h", "1h"}} {
			id := fmt.Sprint("id", i)
			publish := func(at *harness.Agent, which int) api.Published {
				return at.Publish("jobs", "x", "Fairlead-Id", id, "Fairlead-Key", "acme", "Fairlead-Delay", delays[which], "Fairlead-Dedup", "window")
			}
			for round := range 3 {
				first, second := publish(a, round%2), publish(b, 1-round%2)
				if first.Duplicate || !second.Duplicate || second.Seq != first.Seq || second.Delayed != first.Delayed {
					t.Errorf("%v, round %d: %+v, and then %+v", delays, round, first, second)
				}
				cancelID(a, id)
			}
		}
		a.Publish("jobs", "soon", "Fairlead-Id", "ran", "Fairlead-Delay", "50ms")
		harness.Equal(t, "what runs", harness.Payloads(a.App("jobs").Take(1, 10))[0], "soon")
		harness.Equal(t, "a duplicate of a delayed job that is done", b.Publish("jobs", "again", "Fairlead-Id", "ran", "Fairlead-Dedup", "window").Duplicate, true)
		var expired api.JobList
		a.Get("/v1/queues/jobs/jobs?state=expired", &expired)
		harness.Equal(t, "jobs that wait or have expired", int(a.Queue("jobs").Waiting)+len(expired.Jobs), 0)
	})
}

func TestAnIDHasOneUnfinishedJob(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: jobs, dedup_window: 200ms, retry: {max_attempts: 2, backoff: [1h]}}]\n"}
		a := harness.StartAgent(t, s)
		sync := func(more ...string) api.Published {
			return a.Publish("jobs", "x", append([]string{"Fairlead-Id", "sync", "Fairlead-Key", "acme", "Fairlead-Dedup", "unfinished"}, more...)...)
		}
		blocked := func(by string, holder api.Published) {
			t.Helper()
			a.Kill() // which also outlasts the window
			a = harness.StartAgent(t, s)
			for _, got := range []api.Published{sync(), sync("Fairlead-Delay", "1h")} {
				if holder.Duplicate || !got.Duplicate || got.Seq != holder.Seq || got.Delayed != holder.Delayed {
					t.Fatalf("beside the %s job %+v: %+v", by, holder, got)
				}
			}
		}
		blocked("delayed", sync("Fairlead-Delay", "1h"))
		cancelID(a, "sync")
		job := sync()
		blocked("waiting", job)
		harness.Equal(t, "another tenant's id", a.Publish("jobs", "y", "Fairlead-Id", "sync", "Fairlead-Dedup", "unfinished", "Fairlead-Delay", "1h").Duplicate, false)
		d := a.App("jobs").Hold(1)[0]
		blocked("running", job)
		a.SettleOne(d, api.Settlement{Result: api.Nack})
		blocked("retrying", job)
		cancelID(a, "sync", "--key", "acme")
		for _, result := range []api.Result{api.Ack, api.Ack, api.Reject} {
			harness.Equal(t, "a duplicate of a job that has ended", sync().Duplicate, false)
			d = a.App("jobs").Hold(1)[0]
			harness.Equal(t, "the settlement", a.SettleOne(d, api.Settlement{Result: result}), api.StatusOK)
		}
		a.AwaitDead("jobs", 1)
		if _, stderr, code := harness.Command(t, a, "dead", "retry", "jobs", "--all"); code != 0 {
			t.Fatal(stderr)
		}
		blocked("retried", api.Published{Seq: d.Seq + 1})
	})
}

func TestADeadLetterIsNotRetriedBesideAnUnfinishedJobOfItsID(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: idQueue})
		sync := func(data, delay string) api.Published {
			return a.Publish("jobs", data, "Fairlead-Id", "sync", "Fairlead-Key", "acme", "Fairlead-Dedup", "unfinished", "Fairlead-Delay", delay)
		}
		for _, data := range []string{"first", "second"} {
			sync(data, "0s")
			a.SettleOne(a.App("jobs").Hold(1)[0], api.Settlement{Result: api.Reject})
		}
		a.AwaitDead("jobs", 2)
		retry := func(refused int) {
			t.Helper()
			stdout, stderr, code := harness.Command(t, a, "dead", "retry", "jobs", "--all")
			if n := strings.Count(stdout+stderr, "has not ended"); n != refused || (code == 0) != (refused == 0) {
				t.Fatalf("%d were refused, want %d; exit code %d: %s%s", n, refused, code, stdout, stderr)
			}
		}
		for _, delay := range []string{"0s", "1h"} {
			sync("newer", delay)
			retry(2)
			cancelID(a, "sync")
		}
		for i, want := range []string{"first", "second"} {
			retry(1 - i)
			harness.Equal(t, "what runs", harness.Payloads(a.App("jobs").Take(1, 10))[0], want)
		}
	})
}

func TestConcurrentPublishersMakeOneUnfinishedJob(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: idQueue}
		agents := []*harness.Agent{harness.StartAgent(t, s), harness.StartAgent(t, s), harness.StartAgent(t, s)}
		for round := range 10 {
			var publishers sync.WaitGroup
			var stored atomic.Int32
			for i := range 12 {
				publishers.Go(func() {
					delay := []string{"0s", "10ms"}[i%2]
					if !agents[i%3].Publish("jobs", "x", "Fairlead-Id", "sync", "Fairlead-Dedup", "unfinished", "Fairlead-Delay", delay).Duplicate {
						stored.Add(1)
					}
				})
			}
			d := agents[round%3].App("jobs").Hold(1)[0]
			publishers.Wait()
			harness.Equal(t, "jobs that were stored", stored.Load(), 1)
			harness.Equal(t, "the ack", agents[0].SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
	})
}

func TestJobsShowTheirKindInEveryState(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: idQueue}
		a := harness.StartAgent(t, s)
		publish := func(id string, more ...string) {
			for _, kind := range []string{"mail", "sync"} {
				a.Publish("jobs", "x", append([]string{"Fairlead-Id", id, "Fairlead-Dedup", "none", "Fairlead-Kind", kind}, more...)...)
			}
		}
		for _, result := range []api.Result{api.Ack, api.Reject, api.Nack, api.Extend} {
			publish(string(result))
			for _, d := range a.App("jobs").Hold(2) {
				harness.Equal(t, "the settlement", a.SettleOne(d, api.Settlement{Result: result}), api.StatusOK)
			}
		}
		publish("gone", "Fairlead-Delay", "1h")
		cancelID(a, "gone")
		publish("waits")
		publish("later", "Fairlead-Delay", "1h")
		for range 2 {
			var all, one api.JobList
			a.Get("/v1/queues/jobs/jobs?kind=sync", &all)
			var states []string
			for _, job := range all.Jobs {
				states = append(states, job.Kind+" "+string(job.State))
			}
			slices.Sort(states)
			harness.Equal(t, "the list", fmt.Sprint(states), "[sync cancelled sync dead sync delayed sync done sync retrying sync running sync waiting]")
			if a.Get("/v1/queues/jobs/jobs?id=waits", &one); len(one.Jobs) != 2 || one.Jobs[0].Kind != "sync" || one.Jobs[1].Kind != "mail" {
				t.Errorf("by id: %+v", one.Jobs)
			}
			a.Kill()
			a = harness.StartAgent(t, s)
		}
	})
}
