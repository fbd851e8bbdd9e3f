package integration

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// filesWith names the files of the server's store that have a text. It does not look into compressed blocks.
func (s *natsServer) filesWith(text string) (found []string) {
	s.t.Helper()
	err := filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(text)) {
			found = append(found, strings.TrimPrefix(path, s.dir))
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has just removed it
			return nil
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return found
}

func TestAnErasedTenantsPayloadsLeaveTheFiles(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTracked(t, "fair_share: true")
	a := q.member
	// The other tenant's jobs keep each file in use. The first one runs, so that the dead letters' originals are still stored.
	for _, key := range []string{"stays", "gone", "gone"} {
		a.publish("q", "payload of "+key, api.HeaderKey, key)
	}
	a.publish("q", "payload of stays", api.HeaderKey, "stays")
	for _, d := range a.app("q").hold(4) {
		if d.Key == "gone" {
			a.say(d, api.Settlement{Result: api.Reject})
		}
	}
	a.publish("q", "payload of stays", api.HeaderKey, "stays")
	a.runNext(api.Settlement{Result: api.Reject})
	for range 50 {
		for _, key := range []string{"gone", "stays"} {
			a.publish("q", "payload of "+key, api.HeaderKey, key)
			a.publish("q", "payload of "+key, api.HeaderKey, key, api.HeaderDelay, "1h")
		}
	}
	equal(t, "files with the payload", len(q.server.filesWith("payload of gone")), 3)

	var erased api.Erased
	if err := a.operate("POST", "/v1/queues/q/keys/gone/erase", "", &erased); err != nil || erased.Waiting != 100 || erased.Dead != 2 || erased.NotOverwritten {
		t.Fatalf("%+v, %v", erased, err)
	}
	equal(t, "delayed jobs after the call", delayedList(t, a, "q").Total, 50)
	eventually(t, "no file has the payload", patience, func() bool { return len(q.server.filesWith("payload of gone")) == 0 })
	equal(t, "files with the other tenant's", len(q.server.filesWith("payload of stays")), 3)
}

// The cancelled jobs are the oldest ones, so the usual cleaning would purge them. That leaves their bytes in the file.
func TestTheUsualCleaningLeavesAnErasedTenantsJobsAlone(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTracked(t, "fair_share: true, dedup_window: 2s")
	q.member.batch("q", notes(300, "payload of gone", note{Key: "gone"})...)
	q.member.publish("q", "payload of gone", api.HeaderKey, "gone", api.HeaderID, "kept for its id")
	q.member.publish("q", "payload of stays", api.HeaderKey, "stays")
	q.member.must("erase", "q", "gone", "--yes")
	q.leader.stop()
	q.startLeader()
	q.server.awaitStored("FL_Q_q", 1)
	equal(t, "files with the payload", strings.Join(q.server.filesWith("payload of gone"), " "), "")
}

func TestAnErasureCancelsWaitingJobsBeforeItWaitsForOverwrites(t *testing.T) {
	slow(t)
	t.Parallel()
	const delayed = 600
	const yaml = "queues: [{name: q, fair_share: true, ack_wait: 10m}]\ncapsules: [{name: q, queues: [q]}]\n"
	server := startNATS(t)
	network := server.link(t)
	startAgent(t, settings{id: "leader", nats: network.url, yaml: yaml})
	a := startAgent(t, settings{id: "member", nats: server.url, yaml: yaml + "coordination: {lead: false}\n"})
	a.publish("q", "runs", api.HeaderKey, "gone")
	a.app("q").hold(1)
	a.publish("q", "waits", api.HeaderKey, "gone")
	for range delayed {
		a.publish("q", "later", api.HeaderKey, "gone", api.HeaderDelay, "1h")
	}
	eventually(t, "the leader knows the waiting job", patience, func() bool { return a.queue("q").Waiting == 1 })
	// Each overwrite takes a round trip. On this network, they cannot all end while the test waits for the cancellation.
	network.change(linkState{delay: patience / delayed / 2})
	var counts api.Erased
	erased := make(chan *api.Error, 1)
	go func() { erased <- a.operate("POST", "/v1/queues/q/keys/gone/erase", "", &counts) }()
	eventually(t, "the waiting job is cancelled", patience, func() bool { return a.queue("q").Waiting == 0 })
	if delayedList(t, a, "q").Total == 0 {
		t.Error("the job could start until all delayed ones were overwritten")
	}
	network.change(linkState{})
	if err := <-erased; err != nil {
		t.Fatal(err)
	}
	equal(t, "delayed jobs after the call", delayedList(t, a, "q").Total, 0)
	equal(t, "erased jobs that were waiting or delayed", counts.Waiting, delayed+1)
	equal(t, "erased jobs that were running", counts.Running, 1)
}

func TestAnErasureSaysWhenItOverwritesNothing(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTracked(t, "fair_share: true")
	q.server.flood(10_001, func(int) string { return "fl.q.q.d.gone" }, func(int) string { return "payload" })
	if said := q.member.must("erase", "q", "gone", "--yes"); !strings.Contains(said, "10001 waiting") || !strings.Contains(said, "but not overwritten") {
		t.Errorf("erase says: %s", said)
	}
	q.server.awaitStored("FL_Q_q", 0)
}
