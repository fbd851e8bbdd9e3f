//go:build long

package upgrade

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// everyRelease is a file that all releases accept.
const everyRelease = `
coordination: {heartbeat_interval: 200ms, stale_after: 3s}
queues:
  - {name: jobs, priority_levels: 3, fair_share: true, retry: {backoff: [10ms]}}
capsules:
  - {name: main, queues: [jobs], concurrency: 100}
`

var jobsInEveryState = storeCase{
	name: "jobs", leave: leaveJobsInEveryState, find: findJobsInEveryState,
	writers: releasesSince(harness.JournalV1, harness.BeforeJournal, harness.WithLeftJobs, harness.WithLeftHeaders, harness.WithReservedFences,
		harness.WithRestoredEnds, harness.WithBareAcks, harness.WithKeptInputs, harness.WithPausedSchedules),
}

func TestStoresOfOtherReleasesOpenWhole(t *testing.T) { jobsInEveryState.changeRelease(t) }

func leaveJobsInEveryState(s *stage) {
	t, a := s.t, s.start(everyRelease)
	settleNext := func(settlement api.Settlement) {
		harness.Equal(t, "settlement", a.SettleOne(a.App("main").Hold(1)[0], settlement), api.StatusOK)
	}
	a.Publish("jobs", "done")
	settleNext(api.Settlement{Result: api.Ack})
	a.Publish("jobs", "dead")
	settleNext(api.Settlement{Result: api.Reject, Reason: "no such account"})
	a.Publish("jobs", "backs off for an hour")
	settleNext(api.Settlement{Result: api.Nack, Delay: "1h"})
	a.Publish("jobs", "failed twice", api.HeaderKey, "acme & co")
	settleNext(api.Settlement{Result: api.Nack, Delay: "0s"})
	s.Due = time.Now().Add(2 * time.Second)
	settleNext(api.Settlement{Result: api.Nack, Delay: "2s"})
	s.operate(a, "pause", "jobs", "--key", "globex")
	a.Publish("jobs", "paused", api.HeaderKey, "globex")
	a.Publish("jobs", "waiting", api.HeaderID, "order-17", api.HeaderCompress, "gzip")
	a.Publish("jobs", "delayed", api.HeaderDelay, "2s")
	a.Publish("jobs", "delayed for an hour", api.HeaderDelay, "1h")
	a.Stop()
}

func findJobsInEveryState(s *stage) {
	t, a := s.t, s.start(everyRelease)
	attempts := map[string]int{}
	for range 3 {
		d := a.App("main").Hold(1)[0]
		attempts[string(d.Payload())] = d.Attempt
		if d.Attempt > 1 && time.Now().Before(s.Due) {
			t.Error("the backoff was cut short")
		}
		harness.Equal(t, "ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
	harness.Equal(t, "attempts", fmt.Sprint(attempts), "map[delayed:1 failed twice:3 waiting:1]")
	a.App("main").WantEmpty()
	harness.Equal(t, "the id is a duplicate", a.Publish("jobs", "again", api.HeaderID, "order-17").Duplicate, true)

	var dead api.DeadList
	harness.NewAgent(t, a.Dir, a.Admin).Get("/v1/queues/jobs/dead", &dead)
	if len(dead.Dead) != 1 || dead.Dead[0].LastError != "no such account" {
		t.Errorf("dead letters: %+v", dead.Dead)
	}
	s.operate(a, "resume", "jobs", "--key", "globex")
	harness.Equal(t, "after the resume", string(a.App("main").Hold(1)[0].Payload()), "paused")
	harness.Eventually(t, "the two jobs for later are still there", harness.Timeout, func() bool {
		q := a.Queue("jobs")
		return q.Waiting+q.Delayed == 2
	})
}

func TestClientsAndAgentsOfDifferentReleases(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const commit = harness.PreviousRelease
	for _, language := range harness.ClientLanguages {
		for _, older := range []string{"client", "agent"} {
			t.Run(language+" with the released "+older, func(t *testing.T) {
				harness.Parallel(t)
				clients, binary := harness.ReleaseTree(t, commit), harness.Fairlead
				if older == "agent" {
					clients, binary = "../..", harness.ReleasedAgent(t, commit)
				}
				a := harness.StartAgent(t, harness.Settings{YAML: everyRelease, Binary: binary})
				for _, job := range []string{"a quick", "b slow", "c flaky", "d bad"} {
					operateWith(t, harness.ReleasedAgent(t, commit), a, "publish", "jobs", job)
				}
				log := filepath.Join(harness.TempDir(t), "succeeded")
				harness.StartClientWorker(t, a, clients, language, log)
				harness.Eventually(t, "three jobs succeed and one is dead", harness.Timeout, func() bool {
					q := a.Queue("jobs")
					return q.Dead == 1 && q.Waiting+q.InFlight+q.Delayed == 0
				})
				harness.Equal(t, "succeeded", fmt.Sprint(slices.Sorted(slices.Values(harness.SucceededJobs(log)))), "[a b c]")
			})
		}
	}
}

// Each step replaces the older of two agents, so each release leads the other and takes over from it.
func TestARollingUpgradeAndRollbackRunEachJobOnce(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released := harness.ReleasedAgent(t, harness.PreviousRelease)
	server := harness.StartNATS(t)
	leader := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: everyRelease, Binary: released})
	leader.App("main").WantEmpty()
	for step, binary := range []string{harness.Fairlead, harness.Fairlead, released, released} {
		joined := harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("step", step), NATS: server.URL, YAML: everyRelease, Binary: binary})
		joined.Batch("jobs", harness.BatchJobs(40, "job", harness.BatchJob{Key: "acme"})...)
		for _, d := range leader.App("main").Hold(10) {
			harness.Equal(t, "an ack at the other agent", joined.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
		held := joined.App("main").Hold(20)
		for _, d := range held[:10] {
			harness.Equal(t, "nack", joined.SettleOne(d, api.Settlement{Result: api.Nack, Delay: "0s"}), api.StatusOK)
		}
		leader.Stop()
		attempts := map[int]int{}
		for _, d := range append(held[10:], joined.App("main").Hold(20)...) {
			attempts[d.Attempt]++
			harness.Equal(t, "an ack under the next leader", joined.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
		harness.Equal(t, "jobs by attempt", fmt.Sprint(attempts), "map[1:20 2:10]")
		joined.App("main").WantEmpty()
		leader = joined
	}
}
