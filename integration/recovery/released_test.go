//go:build long

package recovery

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// needReleasedBinary skips a test that needs the NATS server of a release. deploy/check runs such tests in CI.
func needReleasedBinary(t *testing.T) {
	t.Helper()
	if os.Getenv("FAIRLEAD_BINARY") == "" {
		t.Skip("FAIRLEAD_BINARY names no released binary")
	}
	harness.Parallel(t)
}

// Each build takes over from the other, once after a clean stop and once after a kill.
func TestReleasedAndSourceBuildsShareAStore(t *testing.T) {
	needReleasedBinary(t)
	source := testbinary.Agent(t)
	settings := harness.Settings{ID: "a", Dir: harness.TempDir(t), Embedded: "sync_interval: always", YAML: "queues: [{name: q, history: 1h}]"}
	var waiting []harness.BatchJob
	for round, binary := range []string{source, harness.Fairlead, source, harness.Fairlead, source} {
		settings.Binary = binary
		a := harness.StartAgent(t, settings)
		a.MustRun("wait")
		a.WantRun(waiting)
		a.AwaitDead("q", round)
		harness.Equal(t, "the delayed jobs", len(harness.DelayedList(t, a, "q").Delayed), round)

		a.Publish("q", "fails")
		a.RunNext(api.Settlement{Result: api.Reject})
		a.AwaitDead("q", round+1)
		a.Publish("q", "later", api.HeaderDelay, "24h")
		waiting = harness.BatchJobs(100, fmt.Sprint("round", round), harness.BatchJob{})
		a.Batch("q", waiting...)
		if round < 2 {
			a.Stop()
		} else {
			a.Kill()
		}
	}
}

// The file of the cancelled job also records the deletions from an earlier file, which the job for next year keeps.
// nats-server 2.15.3 keeps such a file when its last message goes, but does not record that deletion.
func TestReleasedBuildKeepsDelayedJobsDeletedThroughAKill(t *testing.T) {
	needReleasedBinary(t)
	address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	settings := harness.Settings{ID: "a", Dir: harness.TempDir(t), Embedded: "sync_interval: always, listen: " + address, YAML: "queues: [{name: q, dedup_window: 1s}]"}
	a, server := harness.StartAgent(t, settings), &harness.NATSServer{T: t, URL: "nats://" + address}
	fillAFile := func() {
		for range 12 {
			a.Publish("q", strings.Repeat("x", 800_000), api.HeaderDelay, "1s")
		}
		a.App("q").Take(12, 1)
	}
	a.Publish("q", "next year", api.HeaderDelay, "8000h")
	fillAFile()
	reminder := a.Publish("q", "reminder", api.HeaderDelay, "1h")
	fillAFile()
	harness.Eventually(t, "the originals are deleted", harness.Timeout, func() bool { return len(harness.DelayedList(t, a, "q").Delayed) == 2 })
	a.Stop() // writes the index, which a kill leaves outdated
	a = harness.StartAgent(t, settings)
	a.MustRun("wait")
	isStored := func() bool { return strings.Contains(fmt.Sprint(server.Subjects("FL_DELAY_q")), reminder.Delayed) }
	harness.Equal(t, "the reminder is stored", isStored(), true)
	a.MustRun("delayed", "cancel", "q", reminder.Delayed)
	harness.Eventually(t, "the reminder is deleted", harness.Timeout, func() bool { return !isStored() })
	a.Kill()

	a = harness.StartAgent(t, settings)
	a.MustRun("wait")
	harness.Equal(t, "the reminder is back", isStored(), false)
	harness.Equal(t, "the delayed jobs", len(harness.DelayedList(t, a, "q").Delayed), 1)
}

// The streams take 48 of the account's 50 MB, which the server of a release reports in full.
func TestARestoreReplacesStreamsThatFillTheAccountOfACluster(t *testing.T) {
	if os.Getenv("NATS_SERVER_BINARY") == "" {
		t.Skip("NATS_SERVER_BINARY names no server of a release")
	}
	harness.Parallel(t)
	c := harness.StartClusterWith(t, "accounts: {APP: {jetstream: {max_file: 50MB}, users: [{user: app, password: app}]}}\nno_auth_user: app")
	yaml := strings.Replace(sizedQueue, "storage: {", "storage: {replicas: 3, ", 1)
	dir := backUp(c.NATSServer, yaml)
	restoreWith(t, harness.Settings{NATS: c.URL, YAML: yaml}, dir, "--replace")
	c.AwaitStored("FL_Q_q", backedUpJobs)
}
