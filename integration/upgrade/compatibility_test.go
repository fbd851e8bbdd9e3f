//go:build long

package upgrade

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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

// operateWith runs a command of any release against an agent.
func operateWith(t *testing.T, binary string, a *harness.Agent, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Env = harness.Environment(a.Env()...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("fairlead %q: %v\n%s", args, err, out)
	}
}

func TestStoresOfOtherReleasesOpenWhole(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range storeWriters {
		t.Run("upgrade from "+commit, func(t *testing.T) {
			harness.Parallel(t)
			handOverStore(t, harness.ReleasedAgent(t, commit), harness.Fairlead)
		})
	}
	for _, commit := range harness.JournalReleases {
		t.Run("rollback to "+commit, func(t *testing.T) {
			harness.Parallel(t)
			handOverStore(t, harness.Fairlead, harness.ReleasedAgent(t, commit))
		})
	}
}

// handOverStore leaves a job in every state with one binary, and expects another to find them all.
func handOverStore(t *testing.T, writer, reader string) {
	server := harness.StartNATS(t)
	due := leaveJobsInEveryState(t, server, writer)
	a := harness.StartAgent(t, harness.Settings{ID: "reader", NATS: server.URL, YAML: everyRelease, Binary: reader})
	findJobsInEveryState(t, a, due, func(args ...string) { operateWith(t, reader, a, args...) })
}

// leaveJobsInEveryState returns the earliest time at which the job with a short backoff may run. The stores in testdata/stores
// hold these jobs, so record them again after a change.
func leaveJobsInEveryState(t *testing.T, server *harness.NATSServer, writer string) time.Time {
	a := harness.StartAgent(t, harness.Settings{ID: "writer", NATS: server.URL, YAML: everyRelease, Binary: writer})
	settleNext := func(s api.Settlement) {
		harness.Equal(t, "settlement", a.SettleOne(a.App("main").Hold(1)[0], s), api.StatusOK)
	}
	a.Publish("jobs", "done")
	settleNext(api.Settlement{Result: api.Ack})
	a.Publish("jobs", "dead")
	settleNext(api.Settlement{Result: api.Reject, Reason: "no such account"})
	a.Publish("jobs", "backs off for an hour")
	settleNext(api.Settlement{Result: api.Nack, Delay: "1h"})
	a.Publish("jobs", "failed twice", api.HeaderKey, "acme & co")
	settleNext(api.Settlement{Result: api.Nack, Delay: "0s"})
	due := time.Now().Add(2 * time.Second)
	settleNext(api.Settlement{Result: api.Nack, Delay: "2s"})
	operateWith(t, writer, a, "pause", "jobs", "--key", "globex")
	a.Publish("jobs", "paused", api.HeaderKey, "globex")
	a.Publish("jobs", "waiting", api.HeaderID, "order-17", api.HeaderCompress, "gzip")
	a.Publish("jobs", "delayed", api.HeaderDelay, "2s")
	a.Publish("jobs", "delayed for an hour", api.HeaderDelay, "1h")
	a.Stop()
	return due
}

// findJobsInEveryState expects what leaveJobsInEveryState has left. operate runs a command of the agent's own release.
func findJobsInEveryState(t *testing.T, a *harness.Agent, due time.Time, operate func(args ...string)) {
	attempts := map[string]int{}
	for range 3 {
		d := a.App("main").Hold(1)[0]
		attempts[string(d.Payload())] = d.Attempt
		if d.Attempt > 1 && time.Now().Before(due) {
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
	operate("resume", "jobs", "--key", "globex")
	harness.Equal(t, "after the resume", string(a.App("main").Hold(1)[0].Payload()), "paused")
	harness.Eventually(t, "the two jobs for later are still there", harness.Timeout, func() bool {
		q := a.Queue("jobs")
		return q.Waiting+q.Delayed == 2
	})
}

func TestAnAgentWaitsForThoseWithoutAJournal(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, first := range []string{"old", "new"} {
		t.Run(first+" agent first", func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATS(t)
			oldFile := harness.Settings{ID: "veteran", NATS: server.URL, YAML: everyRelease, Binary: harness.ReleasedAgent(t, harness.BeforeJournal)}
			newFile := harness.Settings{ID: "newcomer", NATS: server.URL, YAML: everyRelease}
			var old, current *harness.Agent
			if first == "old" {
				old = harness.StartAgent(t, oldFile)
				current = harness.StartAgent(t, newFile)
			} else {
				current = harness.StartAgent(t, newFile)
				current.App("main").WantEmpty()
				old = harness.StartAgent(t, oldFile)
			}
			harness.Eventually(t, "status and the log name the old agent", harness.Timeout, func() bool {
				out, _, _ := harness.Command(t, current, "status")
				const reason = "agent veteran runs an older release of Fairlead. Sharing the queue with that agent would run jobs twice"
				return strings.Contains(out, reason) && strings.Contains(current.Stderr.String(), reason)
			})
			current.Batch("jobs", harness.BatchJobs(20, "job", harness.BatchJob{})...)
			if got, _ := current.App("main").TryPull(20, time.Second); len(got) > 0 {
				t.Fatalf("the new agent handed out %d jobs beside the old one", len(got))
			}
			for _, d := range old.App("main").Hold(10) {
				harness.Equal(t, "ack", old.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
			}
			old.Kill()
			app := current.App("main")
			harness.Equal(t, "the rest", fmt.Sprint(harness.Payloads(app.Hold(10))), "[job10 job11 job12 job13 job14 job15 job16 job17 job18 job19]")
			app.WantEmpty()
		})
	}
}

func TestClientsAndAgentsOfDifferentReleases(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range harness.Rolled(harness.JournalReleases) {
		t.Run(commit, func(t *testing.T) { harness.Parallel(t); mixClientsAndAgents(t, commit) })
	}
}

func mixClientsAndAgents(t *testing.T, commit string) {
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
	for _, commit := range harness.Rolled(harness.JournalReleases) {
		t.Run(commit, func(t *testing.T) { harness.Parallel(t); rollWithHeldJobs(t, harness.ReleasedAgent(t, commit)) })
	}
}

func rollWithHeldJobs(t *testing.T, released string) {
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
