//go:build long

package behaviour

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// filesWith names the files of the server's store that have a text. It does not look into compressed blocks.
func filesWith(s *harness.NATSServer, text string) (found []string) {
	s.T.Helper()
	err := filepath.WalkDir(s.Dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(text)) {
			found = append(found, strings.TrimPrefix(path, s.Dir))
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has just removed it
			return nil
		}
		return err
	})
	if err != nil {
		s.T.Fatal(err)
	}
	return found
}

func TestAnErasedTenantsPayloadsLeaveTheFiles(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "fair_share: true")
	a := q.Member
	// The other tenant's jobs keep each file in use. The first one runs, so that the dead letters' originals are still stored.
	for _, key := range []string{"stays", "gone", "gone"} {
		a.Publish("q", "payload of "+key, api.HeaderKey, key)
	}
	a.Publish("q", "payload of stays", api.HeaderKey, "stays")
	for _, d := range a.App("q").Hold(4) {
		if d.Key == "gone" {
			a.SettleOne(d, api.Settlement{Result: api.Reject})
		}
	}
	a.Publish("q", "payload of stays", api.HeaderKey, "stays")
	a.RunNext(api.Settlement{Result: api.Reject})
	for range 50 {
		for _, key := range []string{"gone", "stays"} {
			a.Publish("q", "payload of "+key, api.HeaderKey, key)
			a.Publish("q", "payload of "+key, api.HeaderKey, key, api.HeaderDelay, "1h")
		}
	}
	harness.Equal(t, "files with the payload", len(filesWith(q.Server, "payload of gone")), 3)

	var erased api.Erased
	if err := a.AdminCall("POST", "/v1/queues/q/keys/gone/erase", "", &erased); err != nil || erased.Waiting != 100 || erased.Dead != 2 || erased.NotOverwritten {
		t.Fatalf("%+v, %v", erased, err)
	}
	harness.Equal(t, "delayed jobs after the call", harness.DelayedList(t, a, "q").Total, 50)
	harness.Eventually(t, "no file has the payload", harness.Timeout, func() bool { return len(filesWith(q.Server, "payload of gone")) == 0 })
	harness.Equal(t, "files with the other tenant's", len(filesWith(q.Server, "payload of stays")), 3)
}

// The cancelled jobs are the oldest ones, so the usual cleaning would purge them. That leaves their bytes in the file.
func TestTheUsualCleaningLeavesAnErasedTenantsJobsAlone(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "fair_share: true, dedup_window: 2s")
	q.Member.Batch("q", harness.BatchJobs(300, "payload of gone", harness.BatchJob{Key: "gone"})...)
	q.Member.Publish("q", "payload of gone", api.HeaderKey, "gone", api.HeaderID, "kept for its id")
	q.Member.Publish("q", "payload of stays", api.HeaderKey, "stays")
	q.Member.MustRun("erase", "q", "gone", "--yes")
	q.Leader.Stop()
	q.StartLeader()
	q.Server.AwaitStored("FL_Q_q", 1)
	harness.Equal(t, "files with the payload", strings.Join(filesWith(q.Server, "payload of gone"), " "), "")
}

func TestAnErasureCancelsWaitingJobsBeforeItWaitsForOverwrites(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const delayed = 600
	const yaml = "queues: [{name: q, fair_share: true, ack_wait: 10m}]\ncapsules: [{name: q, queues: [q]}]\n"
	server := harness.StartNATS(t)
	network := server.Link(t)
	harness.StartAgent(t, harness.Settings{ID: "leader", NATS: network.URL, YAML: yaml})
	a := harness.StartAgent(t, harness.Settings{ID: "member", NATS: server.URL, YAML: yaml + "coordination: {lead: false}\n"})
	a.Publish("q", "runs", api.HeaderKey, "gone")
	a.App("q").Hold(1)
	a.Publish("q", "waits", api.HeaderKey, "gone")
	for range delayed {
		a.Publish("q", "later", api.HeaderKey, "gone", api.HeaderDelay, "1h")
	}
	harness.Eventually(t, "the leader knows the waiting job", harness.Timeout, func() bool { return a.Queue("q").Waiting == 1 })
	// Each overwrite takes a round trip. On this network, they cannot all end while the test waits for the cancellation.
	network.Change(harness.LinkState{Delay: harness.Timeout / delayed / 2})
	var counts api.Erased
	erased := make(chan *api.Error, 1)
	go func() { erased <- a.AdminCall("POST", "/v1/queues/q/keys/gone/erase", "", &counts) }()
	harness.Eventually(t, "the waiting job is cancelled", harness.Timeout, func() bool { return a.Queue("q").Waiting == 0 })
	if harness.DelayedList(t, a, "q").Total == 0 {
		t.Error("the job could start until all delayed ones were overwritten")
	}
	network.Change(harness.LinkState{})
	if err := <-erased; err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "delayed jobs after the call", harness.DelayedList(t, a, "q").Total, 0)
	harness.Equal(t, "erased jobs that were waiting or delayed", counts.Waiting, delayed+1)
	harness.Equal(t, "erased jobs that were running", counts.Running, 1)
}

func TestAnErasureSaysWhenItOverwritesNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "fair_share: true")
	q.Server.Flood(10_001, func(int) string { return "fl.q.q.d.gone" }, func(int) string { return "payload" })
	if said := q.Member.MustRun("erase", "q", "gone", "--yes"); !strings.Contains(said, "10001 waiting") || !strings.Contains(said, "but not overwritten") {
		t.Errorf("erase says: %s", said)
	}
	q.Server.AwaitStored("FL_Q_q", 0)
}
