package integration

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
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
func operateWith(t *testing.T, binary string, a *agent, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Env = environment(a.env()...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("fairlead %q: %v\n%s", args, err, out)
	}
}

func TestStoresOfOtherReleasesOpenWhole(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, commit := range append([]string{beforeJournal}, journalReleases...) {
		t.Run("upgrade from "+commit, func(t *testing.T) {
			t.Parallel()
			handOverStore(t, releasedAgent(t, commit), fairlead)
		})
	}
	for _, commit := range journalReleases {
		t.Run("rollback to "+commit, func(t *testing.T) {
			t.Parallel()
			handOverStore(t, fairlead, releasedAgent(t, commit))
		})
	}
}

// handOverStore leaves a job in every state with one binary, and expects another to find them all.
func handOverStore(t *testing.T, writer, reader string) {
	server := startNATS(t)
	a := startAgent(t, settings{id: "writer", nats: server.url, yaml: everyRelease, binary: writer})
	settleNext := func(s api.Settlement) {
		equal(t, "settlement", a.say(a.app("main").hold(1)[0], s), api.StatusOK)
	}
	a.publish("jobs", "done")
	settleNext(api.Settlement{Result: api.Ack})
	a.publish("jobs", "dead")
	settleNext(api.Settlement{Result: api.Reject, Reason: "no such account"})
	a.publish("jobs", "backs off for an hour")
	settleNext(api.Settlement{Result: api.Nack, Delay: "1h"})
	a.publish("jobs", "failed twice", api.HeaderKey, "acme & co")
	settleNext(api.Settlement{Result: api.Nack, Delay: "0s"})
	due := time.Now().Add(2 * time.Second)
	settleNext(api.Settlement{Result: api.Nack, Delay: "2s"})
	operateWith(t, writer, a, "pause", "jobs", "--key", "globex")
	a.publish("jobs", "paused", api.HeaderKey, "globex")
	a.publish("jobs", "waiting", api.HeaderID, "order-17", api.HeaderCompress, "gzip")
	a.publish("jobs", "delayed", api.HeaderDelay, "2s")
	a.publish("jobs", "delayed for an hour", api.HeaderDelay, "1h")
	a.stop()

	a = startAgent(t, settings{id: "reader", nats: server.url, yaml: everyRelease, binary: reader})
	attempts := map[string]int{}
	for range 3 {
		d := a.app("main").hold(1)[0]
		attempts[string(d.Payload())] = d.Attempt
		if d.Attempt > 1 && time.Now().Before(due) {
			t.Error("the backoff was cut short")
		}
		equal(t, "ack", a.say(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	}
	equal(t, "attempts", fmt.Sprint(attempts), "map[delayed:1 failed twice:3 waiting:1]")
	a.app("main").empty()
	equal(t, "the id is a duplicate", a.publish("jobs", "again", api.HeaderID, "order-17").Duplicate, true)

	var dead api.DeadList
	newAgent(t, a.dir, a.admin).get("/v1/queues/jobs/dead", &dead)
	if len(dead.Dead) != 1 || dead.Dead[0].LastError != "no such account" {
		t.Errorf("dead letters: %+v", dead.Dead)
	}
	operateWith(t, reader, a, "resume", "jobs", "--key", "globex")
	equal(t, "after the resume", string(a.app("main").hold(1)[0].Payload()), "paused")
	eventually(t, "the two jobs for later are still there", patience, func() bool {
		q := a.queue("jobs")
		return q.Waiting+q.Delayed == 2
	})
}

func TestAnAgentWaitsForThoseWithoutAJournal(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, first := range []string{"old", "new"} {
		t.Run(first+" agent first", func(t *testing.T) {
			t.Parallel()
			server := startNATS(t)
			oldFile := settings{id: "veteran", nats: server.url, yaml: everyRelease, binary: releasedAgent(t, beforeJournal)}
			newFile := settings{id: "newcomer", nats: server.url, yaml: everyRelease}
			var old, current *agent
			if first == "old" {
				old = startAgent(t, oldFile)
				current = startAgent(t, newFile)
			} else {
				current = startAgent(t, newFile)
				current.app("main").empty()
				old = startAgent(t, oldFile)
			}
			eventually(t, "status and the log name the old agent", patience, func() bool {
				out, _, _ := command(t, current, "status")
				const reason = "agent veteran runs an older release of Fairlead. Sharing the queue with that agent would run jobs twice"
				return strings.Contains(out, reason) && strings.Contains(current.errs.String(), reason)
			})
			current.batch("jobs", notes(20, "job", note{})...)
			if got, _ := current.app("main").tryPull(20, time.Second); len(got) > 0 {
				t.Fatalf("the new agent handed out %d jobs beside the old one", len(got))
			}
			for _, d := range old.app("main").hold(10) {
				equal(t, "ack", old.say(d, api.Settlement{Result: api.Ack}), api.StatusOK)
			}
			old.kill()
			app := current.app("main")
			equal(t, "the rest", fmt.Sprint(data(app.hold(10))), "[job10 job11 job12 job13 job14 job15 job16 job17 job18 job19]")
			app.empty()
		})
	}
}

func TestClientsAndAgentsOfDifferentReleases(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, commit := range journalReleases {
		t.Run(commit, func(t *testing.T) { t.Parallel(); mixClientsAndAgents(t, commit) })
	}
}

func mixClientsAndAgents(t *testing.T, commit string) {
	for _, language := range clientLanguages {
		for _, older := range []string{"client", "agent"} {
			t.Run(language+" with the released "+older, func(t *testing.T) {
				t.Parallel()
				clients, binary := releaseTree(t, commit), fairlead
				if older == "agent" {
					clients, binary = "..", releasedAgent(t, commit)
				}
				a := startAgent(t, settings{yaml: everyRelease, binary: binary})
				for _, job := range []string{"a quick", "b slow", "c flaky", "d bad"} {
					operateWith(t, releasedAgent(t, commit), a, "publish", "jobs", job)
				}
				log := filepath.Join(folder(t), "succeeded")
				startClientWorker(t, a, clients, language, log)
				eventually(t, "three jobs succeed and one is dead", patience, func() bool {
					q := a.queue("jobs")
					return q.Dead == 1 && q.Waiting+q.InFlight+q.Delayed == 0
				})
				equal(t, "succeeded", fmt.Sprint(slices.Sorted(slices.Values(succeededJobs(log)))), "[a b c]")
			})
		}
	}
}

// Each step replaces the older of two agents, so each release leads the other and takes over from it.
func TestARollingUpgradeAndRollbackRunEachJobOnce(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, commit := range journalReleases {
		t.Run(commit, func(t *testing.T) { t.Parallel(); rollWithHeldJobs(t, releasedAgent(t, commit)) })
	}
}

func rollWithHeldJobs(t *testing.T, released string) {
	server := startNATS(t)
	leader := startAgent(t, settings{id: "first", nats: server.url, yaml: everyRelease, binary: released})
	leader.app("main").empty()
	for step, binary := range []string{fairlead, fairlead, released, released} {
		joined := startAgent(t, settings{id: fmt.Sprint("step", step), nats: server.url, yaml: everyRelease, binary: binary})
		joined.batch("jobs", notes(40, "job", note{Key: "acme"})...)
		for _, d := range leader.app("main").hold(10) {
			equal(t, "an ack at the other agent", joined.say(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
		held := joined.app("main").hold(20)
		for _, d := range held[:10] {
			equal(t, "nack", joined.say(d, api.Settlement{Result: api.Nack, Delay: "0s"}), api.StatusOK)
		}
		leader.stop()
		attempts := map[int]int{}
		for _, d := range append(held[10:], joined.app("main").hold(20)...) {
			attempts[d.Attempt]++
			equal(t, "an ack under the next leader", joined.say(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		}
		equal(t, "jobs by attempt", fmt.Sprint(attempts), "map[1:20 2:10]")
		joined.app("main").empty()
		leader = joined
	}
}
