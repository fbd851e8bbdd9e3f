//go:build long

package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/core/journal"
)

var sixQueues = []string{"a", "b", "c", "d", "e", "f"}

// sixQueuesFile gives each queue the settings, and a capsule of its name.
func sixQueuesFile(settings string) string {
	file := "coordination: {heartbeat_interval: 200ms, stale_after: 3s}\nqueues:\n"
	for _, queue := range sixQueues {
		file += fmt.Sprintf("  - {name: %s, %s}\n", queue, settings)
	}
	return file
}

func startSixQueues(server *harness.NATSServer, id, binary string) *harness.Agent {
	server.T.Helper()
	return harness.StartAgent(server.T, harness.Settings{ID: id, NATS: server.URL, Binary: binary, YAML: sixQueuesFile("timeout: 1h")})
}

func awaitLeaderOfSix(a *harness.Agent, id string) {
	a.T.Helper()
	for _, queue := range sixQueues {
		awaitLeader(a, queue, id)
	}
}

func runAJobInEachQueue(a *harness.Agent, payload string) {
	a.T.Helper()
	for _, queue := range sixQueues {
		a.Publish(queue, payload)
		a.WantJobs(queue, payload)
	}
}

// lastingData describes every stream's settings, the end of every journal, and the revision of every definition.
func lastingData(server *harness.NATSServer) map[string]string {
	t, js, found := server.T, server.JetStream(), map[string]string{}
	streams := js.ListStreams(t.Context())
	for stream := range streams.Info() {
		found["the settings of "+stream.Config.Name] = asJSON(t, stream.Config)
		if strings.HasPrefix(stream.Config.Name, "FL_J_") {
			found["the end of "+stream.Config.Name] = fmt.Sprint(stream.State.LastSeq)
		}
	}
	harness.Equal(t, "listing the streams", streams.Err(), nil)
	bucket, err := js.Stream(t.Context(), "KV_fairlead")
	if err != nil {
		t.Fatal(err)
	}
	definitions := 0
	for _, subject := range server.Subjects("KV_fairlead") {
		if strings.HasPrefix(subject, "$KV.fairlead.def") {
			m, err := bucket.GetLastMsgForSubject(t.Context(), subject)
			if err != nil {
				t.Fatal(err)
			}
			found[subject] = fmt.Sprint(m.Sequence, " ", string(m.Data))
			definitions++
		}
	}
	harness.Equal(t, "definitions", definitions, len(sixQueues))
	return found
}

// One journal that required a newer feature would leave its queue without a leader once the new agent had exited.
func TestANewAgentRefusesAnOldLeaderAndWritesNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released := harness.ReleasedAgent(t, harness.NewestRefusedRelease)
	for name, file := range map[string]string{
		"with the same file":  sixQueuesFile("timeout: 1h"),
		"with newer settings": sixQueuesFile("revision: 2, timeout: 2h, history: 1h, limits: {max_bytes: 64MiB}"),
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATS(t)
			leader := startSixQueues(server, "veteran", released)
			awaitLeaderOfSix(leader, "veteran")
			for _, queue := range sixQueues { // this is the last write of an idle leader
				harness.Eventually(t, "the journal requires isolation", harness.Timeout, func() bool {
					return slices.Contains(leader.Queue(queue).JournalRequires, journal.FeatureIsolation)
				})
			}
			before := lastingData(server)

			refusing := harness.Launch(t, harness.Settings{ID: "newcomer", NATS: server.URL, YAML: file})
			harness.Equal(t, "the new agent fails", refusing.Wait(harness.Timeout) > 0, true)
			harness.WantText(t, refusing.Stderr.String(), "veteran", "1.4.0")
			after := lastingData(server)
			harness.Equal(t, "what is stored", fmt.Sprint(slices.Sorted(maps.Keys(after))), fmt.Sprint(slices.Sorted(maps.Keys(before))))
			for what, want := range before {
				harness.Equal(t, what, after[what], want)
			}

			runAJobInEachQueue(leader, "under the same leader")
			successor := startSixQueues(server, "successor", released)
			leader.Stop()
			awaitLeaderOfSix(successor, "successor")
			runAJobInEachQueue(successor, "under the next leader")
		})
	}
}

// A killed leader's lease and heartbeat stay for a while, but nobody answers for it.
func TestANewAgentTakesOverFromAKilledOldLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released, server := harness.ReleasedAgent(t, harness.NewestRefusedRelease), harness.StartNATS(t)
	old := startSixQueues(server, "veteran", released)
	awaitLeaderOfSix(old, "veteran")
	old.Publish("a", "left")
	old.Kill()
	a := startSixQueues(server, "newcomer", harness.Fairlead)
	awaitLeaderOfSix(a, "newcomer")
	a.WantJobs("a", "left")
	runAJobInEachQueue(a, "new")
}

// An agent of 1.3.0 knows every feature that the journal requires, so it can win an election.
func TestAnOldAgentBesideANewFleetGetsNoJobAndIsReported(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	first := startSixQueues(server, "first", harness.Fairlead)
	awaitLeaderOfSix(first, "first")
	old := startSixQueues(server, "veteran", harness.ReleasedAgent(t, harness.NewestRefusedRelease))
	for _, queue := range sixQueues {
		old.Publish(queue, "waits")
		harness.Eventually(t, "the leader has the job", harness.Timeout, func() bool { return first.Queue(queue).Waiting == 1 })
		harness.Equal(t, "jobs at the old agent", len(old.App(queue).Pull(1, 200*time.Millisecond)), 0)
	}
	harness.Eventually(t, "the old agent's status names the cause", harness.Timeout, func() bool { return old.HasWarning("1.4.0") })

	watcher := harness.StartAgent(t, harness.Settings{
		ID: "watcher", NATS: server.URL, YAML: strings.Replace(sixQueuesFile("timeout: 1h"), "coordination: {", "coordination: {lead: false, ", 1),
	})
	first.Stop()
	awaitLeaderOfSix(watcher, "veteran")
	harness.Eventually(t, "the new agent reports the old leader", harness.Timeout, func() bool { return watcher.HasWarning("older than 1.4.0", "veteran") })
	for _, queue := range sixQueues {
		watcher.WantJobs(queue, "waits")
	}
}
